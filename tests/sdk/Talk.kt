/** One side of a conversation, like `talk.py`. Arguments: `SERVER STORE HANDLE PEER COUNT` */

package talk

import chat.rove.Client
import chat.rove.Delivery
import chat.rove.ItemKind
import chat.rove.Options
import chat.rove.items
import chat.rove.use
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.launch
import kotlinx.coroutines.runBlocking

fun main(args: Array<String>) = runBlocking {
    val (server, store, handle, peer) = args
    val count = args[4].toInt()
    Client.signUp(server, handle, "correct horse battery", Options(store)).use { client ->
        while (client.findAccounts(listOf(peer)).isEmpty()) delay(50)
        val chat = client.createDirect(peer)
        coroutineScope {
            val sending = launch {
                for (number in 0..<count) {
                    chat.sendData("$handle $number", dataType = "n", data = "$number").posted()
                    println("sent ${number + 1}")
                }
            }
            val all = chat.timeline().items.first { items ->
                items.count { it.kind == ItemKind.MESSAGE } >= 2 * count && items.all { it.delivery == Delivery.POSTED }
            }
            val texts = all.filter { it.kind == ItemKind.MESSAGE }.map { it.text }
            sending.join()
            check(all.last { it.isMine }.data == "${count - 1}")
            chat.markRead(all.last().id)
            client.totalUnread().items.first { (total) -> total.messages == 0L }
            println(texts.joinToString(", ", "[", "]") { "\"$it\"" })
        }
    }
}
