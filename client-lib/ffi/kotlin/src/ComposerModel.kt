package chat.rove

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asStateFlow
import kotlinx.coroutines.flow.collectLatest
import java.nio.charset.CharacterCodingException

/** What [ComposerModel.send] does with the text. */
sealed class ComposerMode {
    data object New : ComposerMode()

    data class Reply(val item: TimelineItem) : ComposerMode()

    data class Edit(val item: TimelineItem) : ComposerMode()
}

/** Replaces half an emoji, which a field can have and the library cannot. */
private fun String.wellFormed() = encodeToByteArray().decodeToString()

/** The field in which the user writes to the conversation with the id `conversation`. */
class ComposerModel(private val client: Client, private val conversation: String, scope: CoroutineScope) :
    ScreenModel(scope) {
    private val holder = ConversationHolder(client, conversation)
    private val mutableText = MutableStateFlow("")
    private val mutableMode = MutableStateFlow<ComposerMode>(ComposerMode.New)
    private val mutableCanSend = MutableStateFlow(false)
    private val mutableRefusedEdits = MutableStateFlow(emptyList<RefusedEdit>())
    private val watches = MutableStateFlow(emptyList<MessageWatch>())

    /** Actions outlive the model, so the garbage collector frees this object. */
    private val core = ComposerCore(conversation.wellFormed())

    /** The text of the field. It follows the stored draft, also if another window changes that. */
    val text: StateFlow<String> = mutableText.asStateFlow()

    val mode: StateFlow<ComposerMode> = mutableMode.asStateFlow()

    val canSend: StateFlow<Boolean> = mutableCanSend.asStateFlow()

    /** The own edits that the server has refused. Offer [recover] for each. */
    val refusedEdits: StateFlow<List<RefusedEdit>> = mutableRefusedEdits.asStateFlow()

    init {
        follow { holder.use(::followDraft) }
        follow { watches.collectLatest { if (it.isNotEmpty()) followMessages(it) } }
    }

    /** Call it at each change of the field. Saves the draft, and tells the others of the typing. */
    fun setText(text: String) {
        if (text == mutableText.value) return
        val isTyping = core.setText(text.wellFormed())
        mutableText.value = text
        change {}
        if (isTyping != null) finish { holder.use { it.setTyping(isTyping) } }
    }

    /** Makes the text a reply to a message. */
    fun reply(item: TimelineItem) = change { core.reply(item) }

    /** Shows the text of an own message. The draft comes back after [send] or [cancel]. */
    fun edit(item: TimelineItem) = change { core.edit(item) }

    /** Ends a reply or an edit. */
    fun cancel() = change { core.cancel() }

    /** Moves the text of a refused edit into the draft. */
    fun recover(edit: RefusedEdit) = act {
        holder.use {
            val summary = it.summary()?.takeIf { now -> edit in now.refusedEdits } ?: return@use
            val save = core.recovery(summary.drafts, edit.text)
            client.updateDraft(conversation, save.draft, save.base)
            it.cancel(edit.id)
        }
    }

    /**
     * Stores the message or the edit for sending, and empties the field. This needs no network. If
     * it fails, the text returns to the field.
     */
    fun send() {
        change {
            if (text.value != text.value.wellFormed()) throw CharacterCodingException()
            val sent = core.submit()
            if (sent != null) act { storing({ isStored -> change { core.submitted(isStored) } }) { post(sent) } }
        }
    }

    private suspend fun post(sent: SavedDraft): Unit = holder.use {
        it.setTyping(false)
        when (val edited = sent.edit) {
            null -> it.send(sent.text.trim(), replyTo = sent.reply?.id)
            else -> it.edit(edited.id, sent.editText.orEmpty().trim())
        }.close()
    }

    private suspend fun followDraft(chat: Conversation) = try {
        client.followSummary(chat) { showStored(chat) }
    } finally {
        // This fails only after a log-out, which has ended the typing too.
        runCatching { chat.setTyping(false) }
    }

    private suspend fun followMessages(watched: List<MessageWatch>): Unit = client.watchMessages(watched).use { feed ->
        feed.items.collect { messages -> change { core.followMessages(watched, messages) } }
    }

    private fun showStored(chat: Conversation) {
        val summary = chat.summary() ?: return
        core.followStored(summary.drafts)
        mutableRefusedEdits.value = summary.refusedEdits
        show()
    }

    private fun show() {
        val content = core.content()
        mutableMode.value =
            content.edited?.let(ComposerMode::Edit) ?: content.answered?.let(ComposerMode::Reply) ?: ComposerMode.New
        mutableCanSend.value = content.canSend
        if (content.text != mutableText.value.wellFormed()) mutableText.value = content.text
        watches.value = content.watches
    }

    /** Runs `block` and shows its effect at once. Then saves the draft. */
    private fun change(block: () -> Unit): Unit = finish {
        block()
        show()
        while (true) {
            val save = core.beginSave() ?: break
            storing(core::endSave) { holder.use { client.updateDraft(conversation, save.draft, save.base) } }
        }
        holder.use { showStored(it) }
    }

    /** Runs `write`, and tells `onEnd` whether it has succeeded. */
    private suspend fun storing(onEnd: (Boolean) -> Unit, write: suspend () -> Unit) {
        val result = runCatching { write() }
        onEnd(result.isSuccess)
        result.getOrThrow()
    }
}
