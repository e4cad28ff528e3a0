package chat.rove

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Job
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asStateFlow
import kotlinx.coroutines.flow.collectLatest
import kotlinx.coroutines.flow.combine
import kotlinx.coroutines.flow.distinctUntilChanged
import kotlinx.coroutines.flow.map

/** The place at which the list opens. Each request is a new object, so that it opens again. */
private class Start(val isAtUnread: Boolean)

/** The messages of the conversation with the id `conversation`. */
class TimelineModel(private val client: Client, conversation: String, scope: CoroutineScope) : ScreenModel(scope) {
    private val holder = ConversationHolder(client, conversation)
    private val mutableItems = MutableStateFlow(emptyList<TimelineItem>())
    private val mutableStreamed = MutableStateFlow(emptyList<StreamedMessage>())
    private val mutableLost = MutableStateFlow(emptyList<TimelineItem>())
    private val mutableTitle = MutableStateFlow("")
    private val mutableReaders = MutableStateFlow<Readers?>(null)
    private val mutableTyping = MutableStateFlow(emptyList<String>())
    private val mutableHasOlder = MutableStateFlow(false)
    private val mutableHasNewer = MutableStateFlow(false)
    private val mutableIsLoadingOlder = MutableStateFlow(false)
    private val mutableFirstUnread = MutableStateFlow<String?>(null)
    private val mutableHasUnseen = MutableStateFlow(false)
    private val start = MutableStateFlow(Start(isAtUnread = false))

    /** The positions through which the user has scrolled without a jump. */
    private val seen = MutableStateFlow<LongRange?>(null)
    private var feed: TimelineFeed? = null
    private var loadingOlder: Job? = null
    private var loadingNewer: Job? = null

    /** The id of the item that [markRead] has marked last. */
    private var read: String? = null

    /** The items, oldest first. Own messages that are not posted yet are at the end. */
    val items: StateFlow<List<TimelineItem>> = mutableItems.asStateFlow()

    /** The messages that the backend is still writing. Show them after [items]. */
    val streamed: StateFlow<List<StreamedMessage>> = mutableStreamed.asStateFlow()

    /** The newest 1,000 encrypted messages that the server has lost, oldest first. */
    val lost: StateFlow<List<TimelineItem>> = mutableLost.asStateFlow()

    val title: StateFlow<String> = mutableTitle.asStateFlow()

    /**
     * Who reads new messages, if the conversation is encrypted. Then mark each message without
     * `isEncrypted`, and show `unaccepted` and `withoutDevice` beside the composer.
     */
    val readers: StateFlow<Readers?> = mutableReaders.asStateFlow()

    /** The names of the members who are typing. */
    val typing: StateFlow<List<String>> = mutableTyping.asStateFlow()

    val hasOlder: StateFlow<Boolean> = mutableHasOlder.asStateFlow()

    /** True if the list lacks the newest items, after [showUnread] or because it holds 1,000. */
    val hasNewer: StateFlow<Boolean> = mutableHasNewer.asStateFlow()

    val isLoadingOlder: StateFlow<Boolean> = mutableIsLoadingOlder.asStateFlow()

    /** The id of the item at which [showUnread] has opened the list. Scroll to it. */
    val firstUnread: StateFlow<String?> = mutableFirstUnread.asStateFlow()

    /** True if unread messages lie above the screen. Then offer [showUnread] and [markRead]. */
    val hasUnseen: StateFlow<Boolean> = mutableHasUnseen.asStateFlow()

    init {
        follow { holder.use { chat -> start.collectLatest { followItems(chat, it) } } }
        follow { holder.use(::followTyping) }
        follow { holder.use(::followStreamed) }
        follow { holder.use(::followSummary) }
        follow { holder.use(::followSeen) }
    }

    /** Opens the list at the first unread message, or else at its end. Call it at the start. */
    fun showUnread() {
        start.value = Start(isAtUnread = true)
    }

    /** Opens the list at its end. The messages that this skips stay unread. */
    fun showNewest() {
        start.value = Start(isAtUnread = false)
    }

    /**
     * Reports the items on the screen, and whether the window has the focus. Call it when either
     * changes. The items become read, unless the user has not seen an earlier message.
     */
    fun setVisible(items: List<TimelineItem>, hasFocus: Boolean) {
        val positions = items.mapNotNull { it.position }.takeIf { hasFocus && it.isNotEmpty() }
        seen.value = positions?.let {
            val passed = seen.value?.takeIf { old -> it.min() in old.first..old.last + 1 }
            (passed?.first ?: it.min())..it.max()
        }
    }

    /** Adds older items. Call it whenever the top of the list is on the screen. */
    fun loadOlder() {
        if (!hasOlder.value || !mutableIsLoadingOlder.compareAndSet(expect = false, update = true)) return
        loadingOlder = load { feed?.older(PAGE) }
        loadingOlder?.invokeOnCompletion { mutableIsLoadingOlder.value = false }
    }

    /** Adds newer items. Call it whenever the bottom of the list is on the screen. */
    fun loadNewer() {
        if (hasNewer.value && loadingNewer?.isActive != true) loadingNewer = load { feed?.newer(PAGE) }
    }

    /** Marks all items and all earlier messages as read, also those that the user has not seen. */
    fun markRead() {
        val newest = items.value.lastOrNull { it.position != null }?.id
        if (newest == null || newest == read) return
        finish {
            holder.use { it.markRead(newest) }
            read = newest
            mutableHasUnseen.value = false
        }
    }

    /** Reacts to a message. An empty text removes the own reactions. */
    fun react(item: TimelineItem, text: String) = act { holder.use { it.react(item.id, text).close() } }

    /** Deletes a message for all members. */
    fun delete(item: TimelineItem) = act { holder.use { it.delete(item.id).close() } }

    /** Sends a refused message again. */
    fun retry(item: TimelineItem) = act { holder.use { it.retry(item.id).close() } }

    /** Removes a message that is refused or not sent yet. */
    fun cancel(item: TimelineItem) = act { holder.use { it.cancel(item.id) } }

    /** Asks the backend to stop a message of [streamed]. */
    fun stop(message: StreamedMessage) = act { holder.use { it.stopStreamed(message.id) } }

    /**
     * Reports the author of an item to the operators of the server, who get a copy of the message.
     * Call it before [block], which hides the text. `onReported` runs when the server has the report.
     * An encrypted message needs [acceptRisk].
     */
    fun report(item: TimelineItem, reason: ReportReason, comment: String? = null, onReported: () -> Unit = {}) {
        fun send(accept: Risk?): Unit = act {
            asking(::send) {
                val positions = listOfNotNull(item.position)
                holder.use { client.report(it.id(), item.author, reason, positions, comment, accept) }
            }
            if (isOpen) onReported()
        }
        send(null)
    }

    /** Blocks an account, such as the `author` of an item. The account is not told. */
    fun block(account: String) = act { client.block(account) }

    /** Ends a block. */
    fun unblock(account: String) = act { client.unblock(account) }

    /** Deletes an item of [lost], or all lost messages. Ask first: it may be the only copy. */
    fun removeLost(item: TimelineItem?) = act {
        holder.use {
            it.removeLost(item?.id)
            showLost(it)
        }
    }

    private fun showLost(conversation: Conversation) {
        mutableLost.value = conversation.lostMessages(0, MAX_ITEMS).asReversed()
    }

    /** Agrees to the `unaccepted` of [readers] that the user has seen. Waiting posts are sent. */
    fun acceptReaders(accounts: List<String>) = act {
        holder.use {
            it.acceptReaders(accounts)
            showSummary(it)
        }
    }

    private fun showSummary(conversation: Conversation) {
        val summary = conversation.summary()
        mutableTitle.value = summary?.title.orEmpty()
        mutableReaders.value = summary?.readers
    }

    /** The readers can change without a new item, such as by a verification. */
    private suspend fun followSummary(conversation: Conversation) {
        var shown: Long? = null
        client.followSummary(conversation) {
            showSummary(conversation)
            val count = conversation.summary()?.lost
            if (count != shown) showLost(conversation)
            shown = count
        }
    }

    private suspend fun followSeen(conversation: Conversation) {
        var marked: LongRange? = null
        // A message on the screen may be decrypted later.
        seen.combine(items) { range, _ -> range }.collect {
            if (it == null || (it == marked && !hasUnseen.value)) return@collect
            mutableHasUnseen.value = !conversation.markSeen(it.first, it.last)
            marked = it
        }
    }

    private suspend fun followItems(conversation: Conversation, start: Start) {
        mutableFirstUnread.value = null
        val opened = if (start.isAtUnread) conversation.unreadTimeline(items = PAGE) else conversation.timeline(PAGE)
        var first: String? = null
        feed = opened
        try {
            val lists = opened.items { changes ->
                mutableHasOlder.value = changes.hasOlder
                mutableHasNewer.value = !changes.isNewest
                first = changes.firstUnread
            }
            lists.collect { all ->
                showSummary(conversation)
                mutableItems.value = all
                // The app scrolls to this item, so the list must have it first.
                mutableFirstUnread.value = first
            }
        } finally {
            feed = null
            listOfNotNull(loadingOlder, loadingNewer).forEach { it.cancel() }
            opened.close()
        }
    }

    private suspend fun followStreamed(conversation: Conversation) = conversation.streamedMessages().use { feed ->
        feed.items.collect { all -> mutableStreamed.value = all.filter { it.thread == null } }
    }

    private suspend fun followTyping(conversation: Conversation) = conversation.people().use { people ->
        val accounts = people.items.map { all -> all.filter { it.isTyping }.map { it.account } }
        accounts.distinctUntilChanged().collectLatest { typists ->
            mutableTyping.value = typists.map { client.accountInfo(it).run { name.ifEmpty { handle } } }
        }
    }
}
