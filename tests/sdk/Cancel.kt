/**
 * Cancels calls at random moments: before, while and after they run.
 *
 * Arguments: `SERVER DIRECTORY SEED COUNT`
 *
 * If the call of a message has started, the message must exist exactly once at the end, with its edit.
 * No change of a feed may be lost.
 */

package cancel

import chat.rove.Client
import chat.rove.Conversation
import chat.rove.Delivery
import chat.rove.ItemKind
import chat.rove.Options
import chat.rove.TimelineChange
import chat.rove.TimelineFeed
import chat.rove.TimelineItem
import chat.rove.items
import chat.rove.stopLibrary
import java.io.File
import kotlin.random.Random
import kotlinx.coroutines.CancellationException
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.async
import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.flow.map
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withTimeout
import kotlinx.coroutines.withTimeoutOrNull

private val counts = sortedMapOf("before" to 0, "while" to 0, "after" to 0)

/** Runs a call and cancels it at a random moment. Returns its result, or `null` if it had not ended. */
private suspend fun <T : Any> CoroutineScope.cancelled(random: Random, call: suspend () -> T): T? {
    val running = async { call() }
    // Most calls take 0.1 to 5 ms.
    val moment = if (random.nextInt(8) == 0) 0 else random.nextLong(4_000_000)
    val end = System.nanoTime() + moment
    while (System.nanoTime() < end && !running.isCompleted) Thread.onSpinWait()
    running.cancel()
    return try {
        running.await().also { counts.merge("after", 1, Int::plus) }
    } catch (_: CancellationException) {
        null
    }
}

/** Reads a feed without a flow, as an app can do. */
private class Reader(private val feed: TimelineFeed) {
    var received = 0L
    val items = mutableListOf<TimelineItem>()

    suspend fun read() {
        val changes = feed.next(received)!!
        // From here on, the call cannot be cancelled.
        check(changes.number == received + 1) { "change ${changes.number} follows change $received" }
        received = changes.number
        for (change in changes.changes) {
            when (change) {
                is TimelineChange.Reset -> items.apply { clear() }.addAll(change.items)
                is TimelineChange.Splice -> {
                    items.subList(change.at, change.at + change.remove).clear()
                    items.addAll(change.at, change.insert)
                }
            }
        }
    }
}

private fun List<TimelineItem>.messages() = filter { it.kind == ItemKind.MESSAGE }

/** Waits until a conversation has exactly these messages, and returns them. */
private suspend fun messages(chat: Conversation, expected: List<String>): List<TimelineItem> {
    var last = emptyList<TimelineItem>()
    val all = withTimeoutOrNull(30_000) {
        chat.timeline(1_000).items.map { it.messages() }.first { messages ->
            last = messages
            messages.map { it.text }.sorted() == expected && messages.all { it.delivery == Delivery.POSTED }
        }
    }
    return checkNotNull(all) {
        val texts = last.map { it.text }
        "missing: ${expected - texts.toSet()}, too many: ${texts - expected.toSet()}, ${texts.size} of ${expected.size}"
    }
}

private fun threads() = File("/proc/self/task").listFiles()!!.count {
    // A thread may end between the list and the read.
    runCatching { File(it, "comm").readText() }.getOrDefault("").startsWith("rove")
}

fun main(args: Array<String>) = runBlocking(Dispatchers.Default) {
    val (server, directory, seed, count) = args
    val random = Random(seed.toInt())
    suspend fun signUp(handle: String) = Client.signUp(server, handle, "correct horse battery", Options("$directory/$handle.db"))
    val (ann, ben) = listOf(signUp("ann"), signUp("ben"))
    val chat = ann.createDirect("ben")
    val reader = Reader(chat.timeline(1_000))
    // The text that each message must have at the end, by the text that was sent.
    val texts = mutableMapOf<String, String>()
    val editable = mutableListOf<TimelineItem>()
    for (number in 0..<count.toInt()) {
        var begun = false
        val done: Any? = when (random.nextInt(6)) {
            0, 1 -> cancelled(random) {
                begun = true
                texts["$number"] = "$number"
                chat.send("$number")
            }
            2 -> {
                val item = editable.removeLastOrNull() ?: continue
                cancelled(random) {
                    begun = true
                    texts[item.text] = "${item.text} edited"
                    chat.edit(item.id, "${item.text} edited")
                }
            }
            3 -> cancelled(random) {
                begun = true
                chat.items(10)
            }?.also { items ->
                // A message can be edited only after it was sent.
                val posted = items.filter { it.delivery == Delivery.POSTED && it.text == texts[it.text] }
                editable += posted.filter { item -> editable.none { it.id == item.id } }.takeLast(1)
            }
            else -> cancelled(random) {
                begun = true
                reader.read()
            }
        }
        if (done == null) counts.merge(if (begun) "while" else "before", 1, Int::plus)
    }

    val expected = texts.values.sorted()
    val items = messages(chat, expected)
    messages(ben.createDirect("ann"), expected)
    // Ben's receipts still change the ticks, so each comparison needs the items of its moment.
    withTimeout(30_000) { while (reader.items.messages() != chat.items(1_000).messages()) reader.read() }
    check(threads() > 0) { "the threads of the library are not found" }
    ann.shutdown()
    ben.shutdown()
    stopLibrary()
    withTimeout(10_000) { while (threads() > 0) delay(10) }
    println("$count calls, cancelled $counts: ${items.size} messages")
}
