package chat.rove

import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.StateFlow
import kotlinx.coroutines.flow.asStateFlow
import kotlinx.coroutines.flow.collectLatest
import kotlinx.coroutines.flow.distinctUntilChanged
import kotlinx.coroutines.flow.map

/** The pause between two looks at the message of a reply or an edit. A look reads only memory. */
private const val LOOK_MS = 500L

/** What [ComposerModel.send] does with the text. */
sealed class ComposerMode {
    data object New : ComposerMode()

    data class Reply(val item: TimelineItem) : ComposerMode()

    data class Edit(val item: TimelineItem) : ComposerMode()
}

/** Puts a text back, before any text that the user has written since. */
private fun SavedDraft.withText(earlier: String?) =
    copy(text = listOfNotNull(earlier, text).filter { it.isNotEmpty() }.joinToString("\n"))

private fun SavedDraft.withoutEdit() = copy(edit = null, editText = null)

/** Ends an edit that cannot be finished, and keeps the text that the user has typed. */
private fun SavedDraft.endEdit() = withText(editText).withoutEdit()

/** The field in which the user writes to the conversation with the id `conversation`. */
class ComposerModel(private val client: Client, private val conversation: String, scope: CoroutineScope) :
    ScreenModel(scope) {
    private val holder = ConversationHolder(client, conversation)
    private val mutableText = MutableStateFlow("")
    private val mutableMode = MutableStateFlow<ComposerMode>(ComposerMode.New)
    private val mutableCanSend = MutableStateFlow(false)
    private val mutableRefusedEdits = MutableStateFlow(emptyList<RefusedEdit>())
    private val draft = MutableStateFlow(SavedDraft())

    /** The stored version from which [draft] comes. `null` until it is loaded or written. */
    private var base: SavedDraft? = null

    /** The messages that [draft] answers and edits, by their ids there. */
    private val subjects = mutableMapOf<String?, TimelineItem>()
    private var isSaving = false

    /** The posts that are not stored yet. The stored draft keeps their text until then. */
    private var sending = 0

    /** The text of the field. It follows the stored draft, also if another window changes that. */
    val text: StateFlow<String> = mutableText.asStateFlow()

    val mode: StateFlow<ComposerMode> = mutableMode.asStateFlow()

    val canSend: StateFlow<Boolean> = mutableCanSend.asStateFlow()

    /** The own edits that the server has refused. Offer [recover] for each. */
    val refusedEdits: StateFlow<List<RefusedEdit>> = mutableRefusedEdits.asStateFlow()

    init {
        follow { holder.use(::followDraft) }
        for (subject in listOf(draft.map { it.reply }, draft.map { it.edit })) {
            follow { subject.distinctUntilChanged().collectLatest { if (it != null) followSubject(it) } }
        }
    }

    /** Call it at each change of the field. Saves the draft, and tells the others of the typing. */
    fun setText(text: String) {
        if (text == mutableText.value) return
        if (mode.value is ComposerMode.Edit) return change { copy(editText = text) }
        change { copy(text = text) }
        finish { holder.use { it.setTyping(text.isNotEmpty()) } }
    }

    /** Makes the text a reply to a message. */
    fun reply(item: TimelineItem) = change { endEdit().copy(reply = subjectOf(item)) }

    /** Shows the text of an own message. The draft comes back after [send] or [cancel]. */
    fun edit(item: TimelineItem) = change {
        (
            if (edit?.id ==
                item.id
            ) {
                this
            } else {
                endEdit()
            }
            ).copy(edit = subjectOf(item))
    }

    /** Ends a reply or an edit. */
    fun cancel() = change { if (mode.value is ComposerMode.Edit) withoutEdit() else copy(reply = null) }

    /** Moves the text of a refused edit into the draft. */
    fun recover(edit: RefusedEdit) = act {
        holder.use {
            val summary = it.summary()?.takeIf { now -> edit in now.refusedEdits } ?: return@use
            val stored = summary.ownDraft()
            client.updateDraft(conversation, stored.withText(edit.text), stored)
            it.cancel(edit.id)
        }
    }

    /**
     * Stores the message or the edit for sending, and empties the field. This needs no network. If
     * it fails, the text returns to the field.
     */
    fun send() {
        if (!canSend.value) return
        val (written, sent, known) = Triple(text.value, draft.value, subjects.toMap())
        val edited = sent.edit.takeIf { mode.value is ComposerMode.Edit }
        sending++
        show(if (edited == null) sent.copy(text = "", reply = null) else sent.withoutEdit())
        act {
            var isStored = false
            try {
                holder.use {
                    it.setTyping(false)
                    when (edited) {
                        null -> it.send(written.trim(), replyTo = sent.reply?.id)
                        else -> it.edit(edited.id, written.trim())
                    }.close()
                }
                isStored = true
            } finally {
                sending--
                if (!isStored) subjects += known
                change {
                    when {
                        isStored -> this
                        edited != null && edit == null -> copy(edit = edited, editText = written)
                        else -> withText(written).copy(reply = reply ?: sent.reply)
                    }
                }
            }
        }
    }

    private fun subjectOf(item: TimelineItem) = DraftSubject(item.id, item.position).also { subjects[it.id] = item }

    private fun ConversationSummary.ownDraft() = drafts.find { it.thread == null } ?: SavedDraft()

    private suspend fun followDraft(chat: Conversation) = try {
        client.followSummary(chat) { showStored(chat) }
    } finally {
        // This fails only after a log-out, which has ended the typing too.
        runCatching { chat.setTyping(false) }
    }

    /** Shows the stored draft, unless the field has changes that the store lacks. */
    private fun showStored(chat: Conversation) {
        val summary = chat.summary() ?: return
        mutableRefusedEdits.value = summary.refusedEdits
        if (!isSaving && sending == 0 &&
            draft.value == (base ?: SavedDraft())
        ) {
            show(summary.ownDraft().also { base = it })
        }
    }

    /** Loads the message of a reply or an edit, and follows its changes. The user's text stays. */
    private suspend fun followSubject(subject: DraftSubject): Unit = holder.use { chat ->
        val position = subject.position
        var seen: Any? = null
        while (true) {
            val revision = when (position) {
                null -> chat.summary()?.run { queued to refused }
                else -> client.revisions(conversation, listOf(position))
            }
            if (revision != seen) {
                val item = when (position) {
                    null -> chat.items(MAX_ITEMS).find { it.id == subject.id }
                    else -> chat.message(position)
                }
                if (item?.kind != ItemKind.MESSAGE) break
                if (item.text != subjects[subject.id]?.text) subjects[subject.id] = item
                show(draft.value)
                seen = revision
            }
            delay(LOOK_MS)
        }
        change { (if (edit == subject) endEdit() else this).copy(reply = reply.takeIf { it != subject }) }
    }

    private fun show(new: SavedDraft) {
        subjects.keys.retainAll(setOf(new.reply?.id, new.edit?.id))
        val (edited, answered) = subjects[new.edit?.id] to subjects[new.reply?.id]
        val shown = if (edited == null) new.text else new.editText ?: edited.text
        draft.value = new
        mutableMode.value = edited?.let(ComposerMode::Edit) ?: answered?.let(ComposerMode::Reply) ?: ComposerMode.New
        mutableCanSend.value = shown.isNotBlank()
        mutableText.value = shown
    }

    /** Changes the draft and writes it. Keys that are pressed during a write cause one more write. */
    private fun change(block: SavedDraft.() -> SavedDraft) {
        show(draft.value.block())
        if (isSaving) return
        isSaving = true
        finish {
            try {
                while (sending == 0 && draft.value != base) {
                    val saved = draft.value
                    // A reply that begins before the draft is loaded keeps the stored text.
                    val seen = base ?: SavedDraft().takeIf { saved.text.isEmpty() }
                    holder.use { client.updateDraft(conversation, saved, seen) }
                    base = saved
                }
            } finally {
                isSaving = false
            }
            holder.use { showStored(it) }
        }
    }
}
