package org.example.chat

import android.text.InputType
import android.view.View
import android.widget.ListView
import android.widget.Toast
import chat.rove.Client
import chat.rove.ComposerMode
import chat.rove.ComposerModel
import chat.rove.Delivery
import chat.rove.ItemKind
import chat.rove.ReportReason
import chat.rove.Rove
import chat.rove.TimelineItem
import chat.rove.TimelineModel
import kotlinx.coroutines.flow.filterNotNull
import kotlinx.coroutines.flow.map

/** The reactions that a message shows: about one line. */
private const val REACTIONS = 8

/** Returns the screen of the conversation with this id. */
fun Views.chat(client: Client, id: String): View {
    val timeline = TimelineModel(client, id, scope)
    val composer = ComposerModel(client, id, scope)
    timeline.showUnread()
    val row = { item: TimelineItem -> caution(item, timeline.readers.value != null) + describe(item) }
    val list = list(timeline.items, row, timeline::loadOlder, timeline::loadNewer, timeline::setVisible) {
        menu(it, timeline, composer)
    }
    list.isStackFromBottom = true
    on(timeline.hasNewer) {
        list.transcriptMode = if (it) ListView.TRANSCRIPT_MODE_DISABLED else ListView.TRANSCRIPT_MODE_NORMAL
    }
    on(timeline.firstUnread.filterNotNull()) { first ->
        list.post { list.setSelection(timeline.items.value.indexOfFirst { it.id == first }) }
    }
    val jumps = column(
        offer(timeline.hasUnseen, "First unread", timeline::showUnread),
        offer(timeline.hasUnseen, "Mark as read", timeline::markRead),
        offer(timeline.hasNewer, "Newest", timeline::showNewest),
        offer(timeline.readers.map { it?.unaccepted.orEmpty().isNotEmpty() }, "Send to the new readers too") {
            timeline.acceptReaders(timeline.readers.value?.unaccepted.orEmpty())
        },
    )
    val title = label("")
    on(timeline.title) { title.text = it }
    val typing = label("")
    on(timeline.typing) { typing.text = if (it.isEmpty()) "" else "Typing: ${it.joinToString()}" }
    Rove.clearNotifications(context, id)
    return column(title, list, jumps, typing, errors(timeline), errors(composer), composer(composer))
}

/** Returns the line above a message that another person may have written, or above a warning. */
fun caution(item: TimelineItem?, inEncrypted: Boolean): String = when {
    item == null -> ""
    item.notice?.isWarning == true -> "⚠ Warning\n"
    item.isUnverified -> "⚠ Unverified keys\n"
    item.historyNote?.isWarning == true -> "⚠ ${item.historyNote?.warning}\n"
    inEncrypted && item.kind == ItemKind.MESSAGE && !item.isEncrypted -> "⚠ Not encrypted\n"
    else -> ""
}

private fun describe(item: TimelineItem): String {
    item.notice?.let { return it.text }
    val delivery = when (item.delivery) {
        Delivery.QUEUED, Delivery.SENT -> "(sending)"
        Delivery.REFUSED -> "(not sent)"
        Delivery.POSTED -> ""
    }
    val reactions = item.reactions.joinToString("", limit = REACTIONS) { it.text }
    return "${item.authorName}: ${item.summary} $reactions $delivery"
}

private fun Views.menu(item: TimelineItem, timeline: TimelineModel, composer: ComposerModel) {
    if (item.kind == ItemKind.BLOCKED) choose(null, listOf("Unblock" to { timeline.unblock(item.author) }))
    if (item.kind != ItemKind.MESSAGE) return
    val actions = buildMap<String, () -> Unit> {
        if (item.delivery == Delivery.REFUSED) put("Send again") { timeline.retry(item) }
        if (item.isMine) put("Edit") { composer.edit(item) }
        if (item.delivery != Delivery.POSTED) return@buildMap set("Remove") { timeline.cancel(item) }
        put("Reply") { composer.reply(item) }
        put("👍") { timeline.react(item, "👍") }
        if (item.reactions.isNotEmpty()) put("Remove my reactions") { timeline.react(item, "") }
        if (item.isMine) return@buildMap set("Delete") { timeline.delete(item) }
        put("Report") { report(item, timeline) }
        put("Block ${item.authorName}") { timeline.block(item.author) }
    }
    choose(null, actions.toList())
}

private fun Views.report(item: TimelineItem, timeline: TimelineModel) {
    val confirm = { Toast.makeText(context, "Reported", Toast.LENGTH_SHORT).show() }
    val reasons = ReportReason.entries.map { it.name.lowercase() to { timeline.report(item, it, null, confirm) } }
    choose("Why do you report this message?", reasons)
}

private fun Views.composer(model: ComposerModel): View {
    val type = InputType.TYPE_TEXT_FLAG_MULTI_LINE or InputType.TYPE_TEXT_FLAG_CAP_SENTENCES
    val field = field("Message", type, model::setText)
    on(model.text) { if (it != "${field.text}") field.text?.run { replace(0, length, it) } }
    val send = button("Send", model::send)
    on(model.canSend) { send.isEnabled = it }
    val cancel = button("", model::cancel)
    on(model.mode) {
        cancel.visibility = if (it == ComposerMode.New) View.GONE else View.VISIBLE
        cancel.text = if (it is ComposerMode.Edit) "Cancel the edit" else "Cancel the reply"
    }
    val refused = offer(model.refusedEdits.map { it.isNotEmpty() }, "An edit was refused. Get its text") {
        model.refusedEdits.value.forEach(model::recover)
    }
    return column(refused, cancel, row(field, send))
}
