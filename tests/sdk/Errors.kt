/** Checks that bad input throws the right [RoveException], like `errors.py`. Arguments: `SERVER DIRECTORY` */

package errors

import chat.rove.Client
import chat.rove.ConnectionStatus
import chat.rove.ErrorCode
import chat.rove.Member
import chat.rove.Options
import chat.rove.OutageCause
import chat.rove.Role
import chat.rove.RoveException
import chat.rove.code
import chat.rove.items
import chat.rove.outage
import chat.rove.presences
import chat.rove.reason
import chat.rove.states
import chat.rove.use
import java.io.File
import kotlinx.coroutines.CoroutineStart
import kotlinx.coroutines.async
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.flow.collect
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.flow.toList
import kotlinx.coroutines.launch
import kotlinx.coroutines.runBlocking

private const val PASSWORD = "correct horse battery"

private suspend inline fun <reified E : RoveException> fails(code: ErrorCode? = null, call: suspend () -> Unit): E {
    val error = runCatching { call() }.exceptionOrNull()
    check(error is E) { "not ${E::class.simpleName}: $error" }
    check(code == null || error.code == code) { "${error.code}" }
    check(error.reason.isNotEmpty() && "code=" !in error.reason) { error.reason }
    return error
}

fun main(args: Array<String>) = runBlocking {
    val (server, directory) = args
    fun options(name: String) = Options("$directory/$name.db")

    fails<RoveException.InvalidInput> { Client.signUp("http://chat.example", "ann", PASSWORD, options("ann")) }
    fails<RoveException.InvalidInput> { Client.signUp(server, "", PASSWORD, options("ann")) }
    fails<RoveException.InvalidInput> { Client.signUp(server, "ann", PASSWORD, Options("")) }
    File("$directory/file").createNewFile()
    fails<RoveException.StoreFailed> { Client.signUp(server, "ann", PASSWORD, options("file/ann")) }
    fails<RoveException.LoggedOut> { Client.open(options("nobody")) }
    val wrongPin = server.substringBefore('?') + "?pin=" + "A".repeat(43)
    val outage = fails<RoveException.Offline> { Client.logIn(wrongPin, "ann", PASSWORD, options("pin")) }.outage
    check(outage?.cause == OutageCause.CERTIFICATE) { "$outage" }

    val client = Client.signUp(server, "ann", PASSWORD, options("ann"))
    fails<RoveException.Refused>(ErrorCode.NAME_TAKEN) { Client.signUp(server, "ann", PASSWORD, options("second")) }
    fails<RoveException.Refused>(ErrorCode.UNAUTHENTICATED) { Client.logIn(server, "ann", "wrong", options("second")) }
    fails<RoveException.StoreBusy> { Client.open(options("ann")) }
    fails<RoveException.NotFound> { client.createDirect("nobody") }
    fails<RoveException.NotFound> { client.conversation("0".repeat(32)) }
    for (id in listOf("", "x", "-1", "99999999999999999999999999", "\u0000")) {
        fails<RoveException.InvalidInput> { client.conversation(id) }
        fails<RoveException.InvalidInput> { client.accountInfo(id) }
        fails<RoveException.InvalidInput> { client.watchPresence(listOf(id)) }
    }

    val group = client.createGroup("A group", emptyList())
    fails<RoveException.InvalidInput> { group.send("") }
    fails<RoveException.InvalidInput>(ErrorCode.BODY_TOO_LARGE) { group.send("x".repeat(1_000_000)) }
    fails<RoveException.InvalidInput> { group.edit("x", "text") }
    fails<RoveException.InvalidInput> { group.changeMembers(listOf(Member("1", Role.UNKNOWN))) }

    // Each collector starts with the whole list, even while another one waits for changes.
    val timeline = group.timeline()
    val first = timeline.items.first()
    check(first.size == 1 && timeline.items.first() == first)
    coroutineScope {
        val watching = async(start = CoroutineStart.UNDISPATCHED) { timeline.items.toList() }
        check(timeline.items.first() == first)
        // States and presences end with the client, too.
        client.watchPresence(listOf(client.account()))
        val states = async(start = CoroutineStart.UNDISPATCHED) { client.states.toList() }
        launch(start = CoroutineStart.UNDISPATCHED) { client.presences.collect() }
        group.send("Hello").posted()
        client.shutdown()
        check(states.await().first().status == ConnectionStatus.CONNECTED)
        check(watching.await().last().last().text == "Hello")
    }
    timeline.close()
    check(timeline.items.toList().isEmpty())

    client.shutdown()
    fails<RoveException.Closed> { client.account() }
    fails<RoveException.Closed> { client.createDirect("ann") }
    // The store can be opened again, although the client still exists.
    Client.open(options("ann")).use { check(it.handle() == "ann") }
}
