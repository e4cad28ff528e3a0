/**
 * A terminal chat. Arguments: `SERVER HANDLE PEER`.
 *
 * The first start asks for a password and creates the account. Type a message and press Enter to
 * send it. Ctrl-D ends the program.
 */

import chat.rove.Client
import chat.rove.Conversation
import chat.rove.ErrorCode
import chat.rove.ItemKind
import chat.rove.Options
import chat.rove.RoveException
import chat.rove.items
import chat.rove.use
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.delay
import kotlinx.coroutines.launch
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withContext

suspend fun enter(server: String, handle: String): Client {
    val options = Options(store = "$handle.db")
    try {
        val client = Client.open(options)
        if (client.isLoggedIn()) return client
        client.shutdown()
    } catch (_: RoveException.LoggedOut) {
        // The store has no account yet.
    }
    print("Password of $handle: ")
    val password = readln()
    try {
        return Client.logIn(server, handle, password, options)
    } catch (error: RoveException.Refused) {
        if (error.code != ErrorCode.UNAUTHENTICATED) throw error
    }
    try {
        return Client.signUp(server, handle, password, options)
    } catch (error: RoveException.Refused) {
        if (error.code == ErrorCode.NAME_TAKEN) error("$handle has an account, with another password")
        throw error
    }
}

suspend fun find(client: Client, peer: String): Conversation {
    while (true) {
        try {
            return client.createDirect(peer)
        } catch (_: RoveException.NotFound) {
            println("Waiting until $peer has an account…")
            delay(2_000)
        }
    }
}

suspend fun show(chat: Conversation) {
    val shown = mutableSetOf<String>()
    chat.timeline().items.collect { items ->
        for (item in items.filter { shown.add(it.id) }) {
            if (item.kind == ItemKind.MESSAGE && !item.isMine) println("${item.authorName}: ${item.text}")
            item.notice?.let { println("(${it.text})") }
        }
    }
    println("This device was logged out. Press Ctrl-D, and start again to log in.")
}

fun main(args: Array<String>) = runBlocking {
    if (args.size != 3) error("usage: SERVER HANDLE PEER")
    val (server, handle, peer) = args
    enter(server, handle).use { client ->
        val chat = find(client, peer)
        println("You are talking to $peer.")
        val showing = launch { show(chat) }
        while (true) {
            val line = withContext(Dispatchers.IO) { readlnOrNull() } ?: break
            if (line.isNotBlank()) chat.send(line.trim())
        }
        showing.cancel()
    }
}
