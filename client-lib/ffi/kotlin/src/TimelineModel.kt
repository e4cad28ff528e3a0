package chat.rove

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Job
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asStateFlow
import kotlinx.coroutines.flow.collectLatest
import kotlinx.coroutines.flow.distinctUntilChanged
import kotlinx.coroutines.flow.map

/** The most items that a [TimelineFeed] holds. */
private const val MAX_ITEMS = 1_000

/** The messages of the conversation with the id `conversation`. */
class TimelineModel(private val client: Client, conversation: String, scope: CoroutineScope) : ScreenModel(scope) {
    private val holder = ConversationHolder(client, conversation)
    private val mutableItems = MutableStateFlow(emptyList<TimelineItem>())
    private val mutableLost = MutableStateFlow(emptyList<TimelineItem>())
    private val mutableTitle = MutableStateFlow("")
    private val mutableReaders = MutableStateFlow<Readers?>(null)
    private val mutableTyping = MutableStateFlow(emptyList<String>())
    private val mutableHasOlder = MutableStateFlow(false)
    private val mutableHasNewer = MutableStateFlow(false)
    private val mutableIsLoadingOlder = MutableStateFlow(false)
    private var feed: TimelineFeed? = null
    private var loadingNewer: Job? = null

    /** Whether [loadOlder] has found nothing older. The first messages may have expired. */
    private var isAtStart = false

    /** The id of the item that [markRead] has marked last. */
    private var read: String? = null

    /** The items, oldest first. Own messages that are not posted yet are at the end. */
    val items: StateFlow<List<TimelineItem>> = mutableItems.asStateFlow()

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

    /** True if [loadOlder] has pushed the newest items out of the list, which holds 1,000. */
    val hasNewer: StateFlow<Boolean> = mutableHasNewer.asStateFlow()

    val isLoadingOlder: StateFlow<Boolean> = mutableIsLoadingOlder.asStateFlow()

    init {
        follow { holder.use(::followItems) }.invokeOnCompletion { feed = null }
        follow { holder.use(::followTyping) }
        follow { holder.use(::followSummary) }
        follow { holder.use(::followLost) }
    }

    /** Adds older items. Call it whenever the top of the list is on the screen. */
    fun loadOlder() {
        if (!hasOlder.value || !mutableIsLoadingOlder.compareAndSet(expect = false, update = true)) return
        load {
            try {
                isAtStart = feed?.older(PAGE) ?: false
                updateHasOlder()
            } finally {
                mutableIsLoadingOlder.value = false
            }
        }
    }

    /** Adds newer items. Call it whenever the bottom of the list is on the screen. */
    fun loadNewer() {
        if (hasNewer.value && loadingNewer?.isActive != true) loadingNewer = load { feed?.newer(PAGE) }
    }

    /** Marks all items as read. Call it whenever the user sees the bottom of the list. */
    fun markRead() {
        val newest = items.value.lastOrNull { it.position != null }?.id
        if (newest == null || newest == read) return
        finish {
            holder.use { it.markRead(newest) }
            read = newest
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

    private suspend fun followLost(conversation: Conversation) = client.conversations(Filter.ANY_STANDING).use { list ->
        list.items.map { conversation.summary()?.lost }.distinctUntilChanged().collect { count ->
            showLost(conversation)
            // The list reports only the changes of the conversations that it has loaded.
            if (count != null) list.older(Int.MAX_VALUE)
        }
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
    private suspend fun followSummary(conversation: Conversation) =
        client.conversations(Filter.ANY_STANDING).use { list -> list.items.collect { showSummary(conversation) } }

    private suspend fun followItems(conversation: Conversation) = conversation.timeline(PAGE).use { opened ->
        feed = opened
        opened.items { mutableHasNewer.value = !it.isNewest }.collect {
            showSummary(conversation)
            // `Client.useCode` replaces notices with the history, and the list begins anew.
            val first = items.value.firstOrNull()?.id
            if (items.value.any { old -> old.notice != null } && it.none { new -> new.id == first }) isAtStart = false
            updateHasOlder(it)
            mutableItems.value = it
        }
    }

    private fun updateHasOlder(shown: List<TimelineItem> = items.value) {
        // A full list drops its oldest items when newer ones arrive.
        if (shown.size >= MAX_ITEMS) isAtStart = false
        mutableHasOlder.value = !isAtStart && shown.isNotEmpty() && shown.first().kind != ItemKind.CREATED
    }

    private suspend fun followTyping(conversation: Conversation) = conversation.people().use { people ->
        val accounts = people.items.map { all -> all.filter { it.isTyping }.map { it.account } }
        accounts.distinctUntilChanged().collectLatest { typists ->
            mutableTyping.value = typists.map { client.accountInfo(it).run { name.ifEmpty { handle } } }
        }
    }
}
