/** Flows of lists and states that change. */

package chat.rove

import kotlinx.coroutines.CancellationException
import kotlinx.coroutines.flow.Flow
import kotlinx.coroutines.flow.flow

/**
 * The list of conversations: the current one, then each change, until the client is shut down.
 *
 * A slow collector receives only the newest list, not every version. A new collector starts with
 * the current list.
 */
val ConversationFeed.items: Flow<List<ConversationSummary>>
    get() = lists(::uniffiIsDestroyed) { received, items ->
        next(received)?.run {
            for (change in changes) {
                when (change) {
                    is ConversationChange.Reset -> items.splice(0, items.size, change.items)
                    is ConversationChange.Splice -> items.splice(change.at, change.remove, change.insert)
                }
            }
            number
        }
    }

/** The timeline of a conversation, oldest item first. See [ConversationFeed.items]. */
val TimelineFeed.items: Flow<List<TimelineItem>>
    get() = items {}

/** Like [items], and passes each set of changes to `onChanges` first. */
internal fun TimelineFeed.items(onChanges: (TimelineChanges) -> Unit): Flow<List<TimelineItem>> =
    lists(::uniffiIsDestroyed) { received, items ->
        next(received)?.also(onChanges)?.run {
            for (change in changes) {
                when (change) {
                    is TimelineChange.Reset -> items.splice(0, items.size, change.items)
                    is TimelineChange.Splice -> items.splice(change.at, change.remove, change.insert)
                }
            }
            number
        }
    }

/** The other members: how far they have read, and who is typing. See [ConversationFeed.items]. */
val PeopleFeed.items: Flow<List<Person>>
    get() = lists(::uniffiIsDestroyed) { received, items ->
        next(received)?.run {
            for (change in changes) {
                when (change) {
                    is PeopleChange.Reset -> items.splice(0, items.size, change.items)
                    is PeopleChange.Splice -> items.splice(change.at, change.remove, change.insert)
                }
            }
            number
        }
    }

/** A list with one item: what is unread in all conversations. See [ConversationFeed.items]. */
val UnreadFeed.items: Flow<List<TotalUnread>>
    get() = lists(::uniffiIsDestroyed) { received, items ->
        next(received)?.run {
            for (change in changes) {
                when (change) {
                    is UnreadChange.Reset -> items.splice(0, items.size, change.items)
                    is UnreadChange.Splice -> items.splice(change.at, change.remove, change.insert)
                }
            }
            number
        }
    }

/** The watched messages that were loaded or are gone. See [ConversationFeed.items]. */
val MessageFeed.items: Flow<List<WatchedMessage>>
    get() = lists(::uniffiIsDestroyed) { received, items ->
        next(received)?.run {
            for (change in changes) {
                when (change) {
                    is MessageChange.Reset -> items.splice(0, items.size, change.items)
                    is MessageChange.Splice -> items.splice(change.at, change.remove, change.insert)
                }
            }
            number
        }
    }

/** The messages that the backend is still writing. See [ConversationFeed.items]. */
val StreamedFeed.items: Flow<List<StreamedMessage>>
    get() = lists(::uniffiIsDestroyed) { received, items ->
        next(received)?.run {
            for (change in changes) {
                when (change) {
                    is StreamedChange.Reset -> items.splice(0, items.size, change.items)
                    is StreamedChange.Splice -> items.splice(change.at, change.remove, change.insert)
                }
            }
            number
        }
    }

/** The signals, until the client is shut down. Each one goes to one collector. */
val Signals.items: Flow<Signal>
    get() = flow {
        while (true) emit(unless({ uniffiIsDestroyed }) { next() } ?: break)
    }

/** The state of the connection: the current one, then each change, until the client is shut down. */
val Client.states: Flow<ConnectionState>
    get() = values(::state) { stateAfter(it) }

/**
 * The presence of the watched accounts: the current one, then each change, until the client is shut
 * down.
 */
val Client.presences: Flow<List<Presence>>
    get() = values(::presence) { presenceAfter(it) }

/** `next` applies the changes after a number. Returns their number, or `null` at the end. */
private fun <T> lists(isClosed: () -> Boolean, next: suspend (received: Long, items: MutableList<T>) -> Long?): Flow<List<T>> =
    flow {
        val items = mutableListOf<T>()
        var received = 0L
        while (true) {
            val number = unless(isClosed) { next(received, items) } ?: break
            emit(items.toList())
            // The next call confirms these changes, so it must wait until the collector has them.
            received = number
        }
    }

/** Returns `null` if another thread has closed the feed between two calls. */
private suspend fun <T> unless(isClosed: () -> Boolean, call: suspend () -> T?): T? =
    try {
        call()
    } catch (error: IllegalStateException) {
        if (error is CancellationException || !isClosed()) throw error
        null
    }

private fun <T> MutableList<T>.splice(at: Int, remove: Int, insert: List<T>) {
    subList(at, at + remove).clear()
    addAll(at, insert)
}

private fun <T : Any> values(now: () -> T, after: suspend (T) -> T): Flow<T> = flow {
    var value = unlessClosed { now() }
    while (value != null) {
        val seen = value
        emit(seen)
        value = unlessClosed { after(seen) }
    }
}

private suspend fun <T> unlessClosed(call: suspend () -> T): T? =
    try {
        call()
    } catch (_: RoveException.Closed) {
        null
    }
