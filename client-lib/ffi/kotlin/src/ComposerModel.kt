package chat.rove

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.awaitCancellation
import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asStateFlow
import kotlinx.coroutines.flow.collectLatest

/** The pause between two looks at the message of a reply or an edit. A look reads only memory. */
private const val LOOK_MS = 500L

/** What [ComposerModel.send] does with the text. */
sealed class ComposerMode {
    data object New : ComposerMode()

    data class Reply(val item: TimelineItem) : ComposerMode()

    data class Edit(val item: TimelineItem) : ComposerMode()
}

/** The field in which the user writes to the conversation with the id `conversation`. */
class ComposerModel(client: Client, conversation: String, scope: CoroutineScope) : ScreenModel(scope) {
    private val holder = ConversationHolder(client, conversation)
    private val mutableText = MutableStateFlow("")
    private val mutableMode = MutableStateFlow<ComposerMode>(ComposerMode.New)
    private val mutableCanSend = MutableStateFlow(false)

    /** The text of the new message, also during an edit. `null` until it is loaded or written. */
    private var draft: String? = null
    private var isSaving = false

    /** The text of the field. It starts as the stored draft. */
    val text: StateFlow<String> = mutableText.asStateFlow()

    val mode: StateFlow<ComposerMode> = mutableMode.asStateFlow()

    val canSend: StateFlow<Boolean> = mutableCanSend.asStateFlow()

    init {
        follow {
            holder.use {
                if (draft == null) setDraft(it.draft())
                try {
                    awaitCancellation()
                } finally {
                    // This fails only after a log-out, which has ended the typing too.
                    runCatching { it.setTyping(false) }
                }
            }
        }
        follow {
            mode.collectLatest {
                val item = (it as? ComposerMode.Reply)?.item ?: (it as? ComposerMode.Edit)?.item
                val position = item?.position ?: return@collectLatest
                var seen = 0L
                while (true) {
                    delay(LOOK_MS)
                    val revision = client.revisions(conversation, listOf(position)).single()
                    if (revision == seen) continue
                    val newest = holder.use { chat -> chat.message(position) }
                    seen = revision
                    if (mode.value == it) replace(item, newest?.takeIf { new -> new.kind == ItemKind.MESSAGE })
                }
            }
        }
    }

    /** Follows an edit or the removal of the message in [mode]. What the user has typed stays. */
    private fun replace(old: TimelineItem, new: TimelineItem?) {
        if (new?.text == old.text) return
        val isEdit = mode.value is ComposerMode.Edit
        val typed = text.value.takeIf { isEdit && it != old.text }
        enter(new?.let { if (isEdit) ComposerMode.Edit(it) else ComposerMode.Reply(it) } ?: ComposerMode.New)
        if (typed == null) return
        if (new != null) return show(typed)
        restore(typed, ComposerMode.New)
        saveDraft()
    }

    /** Call it at each change of the field. Saves the draft, and tells the others of the typing. */
    fun setText(text: String) {
        if (text == mutableText.value) return
        if (mode.value is ComposerMode.Edit) return show(text)
        setDraft(text)
        finish { holder.use { it.setTyping(text.isNotEmpty()) } }
        saveDraft()
    }

    /** Makes the text a reply to a message. */
    fun reply(item: TimelineItem) = enter(ComposerMode.Reply(item))

    /** Shows the text of an own message. The draft comes back after [send] or [cancel]. */
    fun edit(item: TimelineItem) = enter(ComposerMode.Edit(item))

    /** Ends a reply or an edit. */
    fun cancel() = enter(ComposerMode.New)

    /**
     * Stores the message or the edit for sending, and empties the field. This needs no network. If
     * it fails, the text returns to the field.
     */
    fun send() {
        if (!canSend.value) return
        val (text, mode) = text.value to mode.value
        if (mode !is ComposerMode.Edit) draft = ""
        enter(ComposerMode.New)
        act {
            var isStored = false
            try {
                holder.use { store(it, text.trim(), mode) }
                isStored = true
            } finally {
                if (!isStored) restore(text, mode)
            }
            saveDraft()
        }
    }

    private suspend fun store(conversation: Conversation, text: String, mode: ComposerMode) {
        conversation.setTyping(false)
        when (mode) {
            ComposerMode.New -> conversation.send(text)
            is ComposerMode.Reply -> conversation.send(text, replyTo = mode.item.id)
            is ComposerMode.Edit -> conversation.edit(mode.item.id, text)
        }.close()
    }

    /** Puts a text back, before any text that the user has written since. */
    private fun restore(text: String, from: ComposerMode) {
        if (from is ComposerMode.Edit && mode.value !is ComposerMode.Edit) {
            mutableMode.value = from
            return show(text)
        }
        setDraft(listOf(text, draft.orEmpty()).filter { it.isNotEmpty() }.joinToString("\n"))
        if (mode.value == ComposerMode.New) mutableMode.value = from
    }

    private fun enter(mode: ComposerMode) {
        mutableMode.value = mode
        show(if (mode is ComposerMode.Edit) mode.item.text else draft.orEmpty())
    }

    private fun setDraft(text: String) {
        draft = text
        if (mode.value !is ComposerMode.Edit) show(text)
    }

    private fun show(text: String) {
        mutableCanSend.value = text.isNotBlank()
        mutableText.value = text
    }

    /** Writes the newest draft. Keys that are pressed during a write cause one more write. */
    private fun saveDraft() {
        if (isSaving) return
        isSaving = true
        finish {
            try {
                do {
                    val saved = draft ?: break
                    holder.use { it.saveDraft(saved) }
                } while (saved != draft)
            } finally {
                isSaving = false
            }
        }
    }
}
