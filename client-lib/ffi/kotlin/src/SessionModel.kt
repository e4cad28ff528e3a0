package chat.rove

import kotlinx.coroutines.CancellationException
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Job
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asStateFlow
import kotlinx.coroutines.flow.firstOrNull
import kotlinx.coroutines.flow.onEach

/** Which screen an app shows. */
sealed class SessionState {
    data object Opening : SessionState()

    data object LoggedOut : SessionState()

    data class LoggedIn(val client: Client) : SessionState()

    /** The store cannot be opened now. Do not show the log-in: offer [SessionModel.open]. */
    data class Failed(val error: RoveException) : SessionState()
}

/** Whether the user is logged in. It opens the store by itself, which needs no network. */
class SessionModel(private val phone: Phone, scope: CoroutineScope) : ScreenModel(scope) {
    private val mutableState = MutableStateFlow<SessionState>(SessionState.Opening)
    private val mutableIsBusy = MutableStateFlow(false)
    private val mutableOutage = MutableStateFlow<Outage?>(null)
    private var watching: Job? = null
    private val mutableLoss = MutableStateFlow<Loss?>(null)
    private var waiting: (suspend () -> Client?)? = null

    /** The last call of [logInAsUser], until a logout. No other account is shown meanwhile. */
    @Volatile private var user: Pair<String, suspend () -> Client>? = null

    /**
     * The data that only this device has, and that a log-out or another account's log-in deletes.
     * The action waits for [acceptLoss] or [cancelLoss].
     */
    val loss: StateFlow<Loss?> = mutableLoss.asStateFlow()

    /** Becomes [SessionState.LoggedOut] by itself if another device logs this one out. */
    val state: StateFlow<SessionState> = mutableState.asStateFlow()

    /** Why the client does not reach its server. The user stays logged in, and messages wait. */
    val outage: StateFlow<Outage?> = mutableOutage.asStateFlow()

    /** Whether an action runs. Others have no effect meanwhile, so a double tap is harmless. */
    val isBusy: StateFlow<Boolean> = mutableIsBusy.asStateFlow()

    init {
        open()
    }

    /** Opens the store again after [SessionState.Failed]. */
    fun open() = change {
        try {
            show(user?.second?.invoke() ?: phone.client())
        } catch (error: RoveException) {
            mutableState.value = SessionState.Failed(error)
        }
    }

    /**
     * Shows one of your backend's users, like `Phone.logInAsUser`. Call it right after creating the
     * model, and whenever the app's user changes. After [SessionState.Failed], [open] tries again.
     */
    fun logInAsUser(server: String, userId: String, fetchToken: suspend () -> String) {
        val token = suspend {
            try {
                fetchToken()
            } catch (error: Exception) {
                if (error is CancellationException || error is RoveException) throw error
                val reason = "the app could not fetch a token: $error"
                throw RoveException.Offline(ErrorCode.UNAVAILABLE, reason, outage = null, obstacle = null)
            }
        }
        val wanted = userId to suspend { phone.logInAsUser(server.trim(), userId, token) }
        user = wanted
        if (!isWanted((state.value as? SessionState.LoggedIn)?.client)) hide()
        load {
            isBusy.firstOrNull { !it }
            if (user === wanted) open()
        }
    }

    private fun isWanted(client: Client?): Boolean {
        val wanted = user?.first ?: return true
        return runCatching { client?.userId() }.getOrNull() == wanted
    }

    private fun hide() {
        watching?.cancel()
        mutableState.value = SessionState.Opening
    }

    fun signUp(server: String, handle: String, password: String, invitation: String? = null) = change {
        replace { phone.signUp(server.trim(), handle.trim(), password, invitation?.trim()?.ifEmpty { null }) }
    }

    fun logIn(server: String, handle: String, password: String) = change {
        if (logsInAgain(server, handle, password, null)) return@change
        replace { phone.logIn(server.trim(), handle.trim(), password) }
    }

    fun logInWithIdToken(server: String, idToken: String, handle: String? = null) = change {
        if (logsInAgain(server, handle.orEmpty(), null, idToken)) return@change
        replace { phone.logInWithIdToken(server.trim(), idToken, handle?.trim()) }
    }

    /**
     * Removes this device from the account, and deletes its data, also after it was logged out.
     * It sets [loss] and waits if that would lose something.
     */
    fun logOut() = change { ask(agreed = { leave(Risk.HISTORY_LOSS) }) { leave(null) } }

    private suspend fun leave(accept: Risk?): Client? {
        val before = user
        user = null
        try {
            asking({ risk -> change { show(leave(risk)) } }) { phone.logOut(accept) }
        } catch (error: RoveException.NeedsConsent) {
            user = user ?: before
            throw error
        }
        return null
    }

    /**
     * Deletes the account, logs all its devices out, and empties the store. Ask the user first. An
     * account without a password needs a new ID token. A wrong proof fails with `FORBIDDEN`.
     * Unsaved encrypted messages need [acceptRisk].
     */
    fun deleteAccount(password: String? = null, idToken: String? = null) = delete(password, idToken, null)

    private fun delete(password: String?, idToken: String?, accept: Risk?): Unit = change {
        val client = phone.client() ?: return@change
        asking({ risk -> delete(password, idToken, risk) }) { client.deleteAccount(password, idToken, accept) }
        user = null
        show(null)
        // The phone still has the secret for push notifications.
        phone.logOut()
    }

    /** Carries out the action that waits. */
    fun acceptLoss() {
        val action = waiting ?: return
        change { show(action()) }
    }

    /** Drops the action that waits. */
    fun cancelLoss() {
        waiting = null
        mutableLoss.value = null
    }

    /** Returns whether it has logged in without emptying the store. */
    private suspend fun logsInAgain(server: String, handle: String, password: String?, idToken: String?): Boolean {
        try {
            show(phone.logInAgain(server.trim(), handle.trim(), password, idToken))
            return true
        } catch (error: RoveException.Refused) {
            if (error.code != ErrorCode.FORBIDDEN) throw error
            return false
        }
    }

    /** Enters another account than that of the store. It asks first if that loses something. */
    private suspend fun replace(enter: suspend () -> Client) {
        val agreed: suspend () -> Client? = {
            try {
                enter()
            } catch (error: RoveException.NeedsConsent) {
                phone.logOut(error.risk)
                enter()
            }
        }
        ask(agreed, agreed)
    }

    /** Runs `action` if nothing is lost. Otherwise `agreed` waits for the user. */
    private suspend fun ask(agreed: suspend () -> Client?, action: suspend () -> Client?) {
        val lost = phone.prepareLogOut()
        if (lost.isEmpty) return show(action())
        waiting = agreed
        mutableLoss.value = lost
    }

    private fun change(block: suspend () -> Unit) {
        if (!mutableIsBusy.compareAndSet(expect = false, update = true)) return
        cancelLoss()
        act {
            try {
                block()
            } finally {
                mutableIsBusy.value = false
            }
        }
    }

    private fun show(client: Client?) {
        // The login of the wanted user follows.
        if (!isWanted(client)) return hide()
        watching?.cancel()
        mutableOutage.value = null
        mutableState.value = if (client == null) SessionState.LoggedOut else SessionState.LoggedIn(client)
        if (client == null) return
        watching = load {
            // The store stays, for the next log-in of its account.
            val closed = client.states
                .onEach { mutableOutage.value = it.outage }
                .firstOrNull { it.status == ConnectionStatus.CLOSED }
            mutableOutage.value = null
            if (closed?.code == ErrorCode.INTERNAL) {
                // A part of the store could not be loaded. Another attempt shows the error.
                isBusy.firstOrNull { !it }
                open()
            } else {
                mutableState.value = SessionState.LoggedOut
            }
        }
    }
}
