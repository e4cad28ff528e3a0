/* Logs in as a backend's user, and stops a streamed message. Arguments: those of `users.py` */

package users

import chat.rove.Client
import chat.rove.Options
import chat.rove.Phone
import chat.rove.PhoneSystem
import chat.rove.RoveException
import chat.rove.SessionModel
import chat.rove.SessionState
import chat.rove.TimelineModel
import chat.rove.Unsent
import chat.rove.logInAsUser
import kotlinx.coroutines.cancelChildren
import kotlinx.coroutines.flow.filterIsInstance
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withTimeout

private object NoJobs : PhoneSystem {
    override fun scheduleJob(unsent: Unsent) = Unit

    override fun cancelJob() = Unit
}

fun main(args: Array<String>) = runBlocking {
    val (server, directory, ofAgent, ofRia) = args
    val options = Options("$directory/chat.db")
    val tokens = ArrayDeque(listOf(ofAgent, "rove_token_stale", ofRia))
    val wrong = runCatching { Client.logInAsUser(server, "ria", options) { tokens.removeFirst() } }
    check(wrong.exceptionOrNull() is RoveException.InvalidInput) { "$wrong" }
    Client.logInAsUser(server, "ria", options) { tokens.removeFirst() }.shutdown()

    withTimeout(60_000) {
        val phone = Phone(options, NoJobs).apply { setOnScreen(true) }
        val session = SessionModel(phone, this)
        session.logInAsUser(server, "ria") { error("no token is needed") }
        val ria = session.state.filterIsInstance<SessionState.LoggedIn>().first().client
        check(ria.userId() == "ria")

        val timeline = TimelineModel(ria, ria.conversationByKey("order-1").id(), this)
        timeline.stop(timeline.streamed.first { it.singleOrNull()?.text == "Your parcel" }.single())
        timeline.items.first { it.lastOrNull()?.text == "Your parcel is late" }
        timeline.streamed.first { it.isEmpty() }

        session.logInAsUser(server, "agent") { error("the backend is down") }
        check(session.state.value !is SessionState.LoggedIn) { "the previous user is still shown" }
        session.state.first { it is SessionState.Failed }
        coroutineContext.cancelChildren()
    }
}
