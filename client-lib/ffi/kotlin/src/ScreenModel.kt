package chat.rove

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.Job
import kotlinx.coroutines.SupervisorJob
import kotlinx.coroutines.cancel
import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asStateFlow
import kotlinx.coroutines.isActive
import kotlinx.coroutines.launch
import kotlinx.coroutines.sync.Mutex
import kotlinx.coroutines.sync.withLock
import java.nio.charset.CharacterCodingException

/** The number of items by which a list grows: several screens. */
internal const val PAGE = 50

/** The most items that a [TimelineFeed] holds. */
internal const val MAX_ITEMS = 1_000

/** The pause before a model asks the server again. The failed call has waited up to 20 s itself. */
private const val RETRY_MS = 1_000L

/**
 * The state and the actions of a screen. Actions return at once, and report a failure in [error].
 *
 * A model belongs to one thread, which must be that of its scope, such as `viewModelScope`. It ends
 * with the scope or with [close]. Actions that the user has begun are completed after that.
 */
abstract class ScreenModel internal constructor(parent: CoroutineScope) : AutoCloseable {
    private val scope = CoroutineScope(parent.coroutineContext + SupervisorJob(parent.coroutineContext[Job]))
    private val lasting = CoroutineScope(parent.coroutineContext + SupervisorJob())
    private val actions = Mutex()
    private val mutableError = MutableStateFlow<RoveException?>(null)
    private var withConsent: (() -> Unit)? = null

    /** The last failure, until the next action or [clearError]. */
    val error: StateFlow<RoveException?> = mutableError.asStateFlow()

    fun clearError() {
        mutableError.value = null
        withConsent = null
    }

    /**
     * Repeats the action that has failed with [RoveException.NeedsConsent], and accepts its risk.
     * Call it if the user agrees to the `reason` of that [error].
     */
    fun acceptRisk() {
        withConsent?.invoke()
    }

    /** Runs `call`. If it needs consent, [acceptRisk] calls `again`. */
    internal suspend fun <T> asking(again: (Risk) -> Unit, call: suspend () -> T): T {
        try {
            return call()
        } catch (error: RoveException.NeedsConsent) {
            withConsent = { again(error.risk) }
            throw error
        }
    }

    /** Stops following the client. */
    override fun close() = scope.cancel()

    internal val isOpen: Boolean get() = scope.isActive

    /** Runs `block` until the model ends. Starts it again if it fails for lack of a connection. */
    internal fun follow(block: suspend () -> Unit): Job = load {
        while (true) {
            try {
                return@load block()
            } catch (_: RoveException.Offline) {
                delay(RETRY_MS)
            }
        }
    }

    /** Runs `block` until the model ends. */
    internal fun load(block: suspend () -> Unit): Job = scope.launch { report(block) }

    /** Runs an action of the user after the earlier ones, even if the model ends meanwhile. */
    internal fun act(block: suspend () -> Unit) {
        clearError()
        finish { actions.withLock { block() } }
    }

    /** Starts `block` at once, and completes it even if the model ends meanwhile. */
    internal fun finish(block: suspend () -> Unit) {
        lasting.launch(start = CoroutineStart.UNDISPATCHED) { report(block) }
    }

    private suspend fun report(block: suspend () -> Unit) {
        try {
            block()
        } catch (error: RoveException) {
            mutableError.value = error
        } catch (_: CharacterCodingException) {
            mutableError.value = RoveException.InvalidInput(ErrorCode.INVALID_ARGUMENT, "the text has half an emoji")
        }
    }
}

/** Calls `block` now and at each change of a conversation's summary, wherever it is in the list. */
internal suspend fun Client.followSummary(chat: Conversation, block: () -> Unit) =
    findConversations("", Filter.ANY_STANDING, listOf(chat.id())).use { list -> list.items.collect { block() } }

/** A conversation that a model opens at its first use, and closes after its last one. */
internal class ConversationHolder(private val client: Client, private val id: String) {
    private val opening = Mutex()
    private var conversation: Conversation? = null
    private var users = 0

    suspend fun <T> use(block: suspend (Conversation) -> T): T {
        users++
        try {
            return block(opening.withLock { conversation ?: client.conversation(id).also { conversation = it } })
        } finally {
            if (--users == 0) {
                conversation?.close()
                conversation = null
            }
        }
    }
}
