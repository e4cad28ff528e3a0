package org.example.chat

import android.app.AlertDialog
import android.content.Context
import android.text.InputType
import android.view.View
import android.widget.FrameLayout
import android.widget.ProgressBar
import chat.rove.Client
import chat.rove.ConversationListModel
import chat.rove.ConversationSummary
import chat.rove.SessionModel
import chat.rove.SessionState
import chat.rove.reason
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.collectLatest
import kotlinx.coroutines.flow.combine
import kotlinx.coroutines.launch

/** Shows the log-in, the list of conversations, or one conversation. */
class AppView(context: Context, private val session: SessionModel, scope: CoroutineScope) : FrameLayout(context) {
    /** The id of the conversation on the screen. */
    val conversation = MutableStateFlow<String?>(null)

    init {
        fitsSystemWindows = true
        scope.launch {
            combine(session.state, conversation, session.loss, ::Triple).collectLatest { (state, id, loss) ->
                // The models of a screen end with this scope, when the next screen comes.
                coroutineScope {
                    removeAllViews()
                    val views = Views(context, this)
                    addView(if (loss == null) views.screen(state, id) else views.question(loss.warning))
                    awaitCancellation()
                }
            }
        }
    }

    private fun Views.screen(state: SessionState, id: String?): View = when (state) {
        SessionState.Opening -> column(ProgressBar(context))
        SessionState.LoggedOut -> logIn()
        is SessionState.Failed -> column(label(state.error.reason), button("Try again", session::open))
        is SessionState.LoggedIn -> if (id == null) conversations(state.client) else chat(state.client, id)
    }

    private fun Views.question(warning: String): View =
        column(label(warning), button("Delete", session::acceptLoss), button("Cancel", session::cancelLoss))

    private fun Views.logIn(): View {
        conversation.value = null
        val server = field("rove://10.0.2.2:7683?pin=…", InputType.TYPE_TEXT_VARIATION_URI)
        val handle = field("Handle", InputType.TYPE_TEXT_FLAG_NO_SUGGESTIONS)
        val password = field("Password", InputType.TYPE_TEXT_VARIATION_PASSWORD)
        val buttons = listOf(
            button("Log in") { session.logIn("${server.text}", "${handle.text}", "${password.text}") },
            button("Sign up") { session.signUp("${server.text}", "${handle.text}", "${password.text}") },
            button("Delete stored messages", session::logOut),
        )
        on(session.isBusy) { isBusy -> buttons.forEach { it.isEnabled = !isBusy } }
        return column(server, handle, password, buttons[0], buttons[1], buttons[2], errors(session))
    }

    private fun Views.conversations(client: Client): View {
        val model = ConversationListModel(client, scope)
        val list = list(model.items, ::describe, onBottom = model::loadMore) { conversation.value = it.id }
        val handle = field("Search, or the handle of a friend", InputType.TYPE_TEXT_FLAG_NO_SUGGESTIONS, model::search)
        val write = button("Write") { model.createDirect("${handle.text}") { conversation.value = it } }
        val account = button("Account") {
            val blocks = client.blocked().map { "Unblock ${it.name}" to { model.unblock(it.id) } }
            choose(null, listOf("Log out" to session::logOut, "Delete the account" to { askToDelete() }) + blocks)
        }
        return column(row(handle, write), errors(model), list, errors(session), account)
    }

    private fun Views.askToDelete() {
        val password = field("Password", InputType.TYPE_TEXT_VARIATION_PASSWORD)
        AlertDialog.Builder(context)
            .setTitle("Delete the account and its messages?")
            .setView(password)
            .setPositiveButton("Delete") { _, _ -> session.deleteAccount("${password.text}") }
            .setNegativeButton("Cancel", null)
            .show()
    }

    private fun describe(summary: ConversationSummary): String {
        val unread = if (summary.unread > 0) " (${summary.unread})" else ""
        val mark = caution(summary.last, summary.isEncrypted)
        return "${summary.title}$unread\n$mark${summary.last?.summary.orEmpty()}"
    }
}
