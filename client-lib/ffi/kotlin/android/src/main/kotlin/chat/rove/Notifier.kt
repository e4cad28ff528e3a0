package chat.rove

import android.app.Notification.Action
import android.app.Notification.Builder
import android.app.Notification.MessagingStyle
import android.app.NotificationChannel
import android.app.NotificationManager
import android.app.PendingIntent
import android.app.Person
import android.app.RemoteInput
import android.content.Context
import android.content.Intent
import android.graphics.drawable.Icon
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.Dispatchers
import kotlinx.coroutines.Job
import kotlinx.coroutines.isActive
import kotlinx.coroutines.launch
import org.json.JSONObject

internal const val EXTRA_CONVERSATION = "chat.rove.CONVERSATION"
internal const val EXTRA_REPLY = "chat.rove.REPLY"
private const val EXTRA_POSITION = "chat.rove.POSITION"

/** Android gives the receiver of a push about 10 s. */
private const val PUSH_MS = 8_000

/** "rove" in ASCII: the id of all notifications. Their tag is the conversation. */
private const val ID = 0x726f7665

/** The tag of the notification that belongs to no conversation. */
private const val UNKNOWN = "unknown"
private const val CHANNEL = "chat.rove.messages"
private const val QUIET_CHANNEL = "chat.rove.quiet"

/** `PendingIntent.FLAG_MUTABLE` of Android 12, which earlier versions ignore. */
private const val FLAG_MUTABLE = 1 shl 25

/** The job that waits for changes, for each notification. Also the lock for changing them. */
private val watchers = HashMap<String, Job>()

/** 0 for a reply of the user. */
private val MessagingStyle.Message.position: Long get() = extras.getLong(EXTRA_POSITION)

/** Shows one notification for each conversation. */
internal class Notifier(private val context: Context) {
    private val manager = context.service<NotificationManager>()
    private val style get() = Rove.notificationStyle

    suspend fun showPush(phone: Phone, payload: String) {
        // Before reading, after which the messages count as shown.
        checkPermission()
        val push = try {
            phone.readPush(payload, PUSH_MS)
        } catch (error: RoveException) {
            if (error !is RoveException.LoggedOut && error !is RoveException.InvalidInput) showUnknown()
            throw error
        }
        if (push.isMuted || push.messages.isEmpty()) return
        synchronized(watchers) {
            watch(phone, push.conversation, add(push, isQuiet = JSONObject(payload).optString("sound") == "false"))
        }
    }

    private fun add(push: Notification, isQuiet: Boolean): MessagingStyle {
        val messages = shown(push.conversation) ?: newMessages()
        // An incomplete push does not say whether the conversation is a group.
        if (push.isComplete) {
            val isGroup = push.kind == ConversationKind.GROUP
            messages.setGroupConversation(isGroup).setConversationTitle(push.title.takeIf { isGroup })
        }
        for (message in push.messages) {
            val from = message.from.ifEmpty { push.title }.ifEmpty { appName() }
            val time = if (message.timeMs == 0L) System.currentTimeMillis() else message.timeMs
            val text = message.text.ifEmpty { style.newMessage }
            val line = MessagingStyle.Message(text, time, Person.Builder().setName(from).build())
            line.extras.putLong(EXTRA_POSITION, message.position)
            messages.addMessage(line)
        }
        show(push.conversation, builder(if (isQuiet) QUIET_CHANNEL else CHANNEL, push.conversation), messages)
        return messages
    }

    /** Watches the notifications that an earlier process has shown. */
    fun watchAll(phone: Phone) = synchronized(watchers) {
        for (active in manager.activeNotifications.filter { it.id == ID && it.tag != UNKNOWN }) {
            shown(active.tag)?.let { watch(phone, active.tag, it) }
        }
    }

    /** Removes each message from its notification when it is deleted, edited or gone. */
    private fun watch(phone: Phone, conversation: String, messages: MessagingStyle) {
        val texts = messages.messages.filter { it.position > 0 }.associate {
            it.position to "${it.text}".takeIf { text -> text != style.newMessage }.orEmpty()
        }
        watchers.remove(conversation)?.cancel()
        if (texts.isEmpty()) return
        watchers[conversation] = CoroutineScope(Dispatchers.Default).launch {
            logged {
                val positions = phone.outdated(conversation, texts)
                synchronized(watchers) { if (isActive) remove(phone, conversation, positions) }
            }
        }
    }

    private fun remove(phone: Phone, conversation: String, positions: List<Long>) {
        watchers.remove(conversation)
        val old = shown(conversation) ?: return
        val kept = old.messages.filter { it.position !in positions }
        if (kept.isEmpty()) return manager.cancel(conversation, ID)
        val rest = newMessages().setGroupConversation(old.isGroupConversation)
        rest.setConversationTitle(old.conversationTitle)
        for (line in kept) rest.addMessage(line)
        show(conversation, builder(QUIET_CHANNEL, conversation), rest)
        watch(phone, conversation, rest)
    }

    fun showUnknown() {
        checkPermission()
        val builder = builder(CHANNEL, null).setContentText(style.maybeNewMessages).setOnlyAlertOnce(true)
        manager.notify(UNKNOWN, ID, builder.build())
    }

    /** Adds the user's reply, which ends the progress indicator. A failed one stays readable. */
    fun showReply(conversation: String, text: String, isStored: Boolean) = synchronized(watchers) {
        val line = if (isStored) text else "${style.notSent} $text"
        val messages = shown(conversation) ?: newMessages()
        messages.addMessage(MessagingStyle.Message(line, System.currentTimeMillis(), null as Person?))
        show(conversation, builder(CHANNEL, conversation).setOnlyAlertOnce(isStored), messages)
    }

    fun clear(conversation: String?) = synchronized(watchers) {
        for (id in watchers.keys.filter { conversation == null || it == conversation }) watchers.remove(id)?.cancel()
        for (shown in manager.activeNotifications) {
            val isMeant = conversation == null || shown.tag == conversation || shown.tag == UNKNOWN
            if (shown.id == ID && isMeant) manager.cancel(shown.tag, ID)
        }
    }

    private fun checkPermission() {
        if (manager.areNotificationsEnabled()) return
        throw noPermission("the user has not allowed notifications; request POST_NOTIFICATIONS")
    }

    private fun appName() = context.applicationInfo.loadLabel(context.packageManager).toString()

    private fun newMessages() = MessagingStyle(Person.Builder().setName(style.you).build())

    /** Returns the messages that the notification of a conversation shows now. */
    private fun shown(conversation: String): MessagingStyle? {
        val shown = manager.activeNotifications.find { it.id == ID && it.tag == conversation } ?: return null
        return Builder.recoverBuilder(context, shown.notification).style as? MessagingStyle
    }

    private fun show(conversation: String, builder: Builder, messages: MessagingStyle) =
        manager.notify(conversation, ID, builder.setStyle(messages).addAction(replyAction(conversation)).build())

    private fun builder(channel: String, conversation: String?): Builder {
        val isQuiet = channel == QUIET_CHANNEL
        val name = if (isQuiet) style.quietChannel else style.channel
        val importance = if (isQuiet) NotificationManager.IMPORTANCE_LOW else NotificationManager.IMPORTANCE_HIGH
        manager.createNotificationChannel(NotificationChannel(channel, name, importance))
        return Builder(context, channel)
            .setSmallIcon(style.icon)
            .setCategory(android.app.Notification.CATEGORY_MESSAGE)
            .setContentIntent(tap(conversation))
            .setAutoCancel(true)
    }

    private fun tap(conversation: String?): PendingIntent? {
        val intent = context.packageManager.getLaunchIntentForPackage(context.packageName) ?: return null
        intent.putExtra(EXTRA_CONVERSATION, conversation)
        intent.addFlags(Intent.FLAG_ACTIVITY_CLEAR_TOP or Intent.FLAG_ACTIVITY_SINGLE_TOP)
        val flags = PendingIntent.FLAG_UPDATE_CURRENT or PendingIntent.FLAG_IMMUTABLE
        return PendingIntent.getActivity(context, conversation.hashCode(), intent, flags)
    }

    private fun replyAction(conversation: String): Action {
        // Android does not tell pending intents apart by their extras, but by their actions.
        val intent = Intent(context, ReplyReceiver::class.java).setAction("$EXTRA_REPLY.$conversation")
        intent.putExtra(EXTRA_CONVERSATION, conversation).addFlags(Intent.FLAG_RECEIVER_FOREGROUND)
        val pending = PendingIntent.getBroadcast(context, 0, intent, PendingIntent.FLAG_UPDATE_CURRENT or FLAG_MUTABLE)
        return Action.Builder(Icon.createWithResource(context, style.icon), style.reply, pending)
            .addRemoteInput(RemoteInput.Builder(EXTRA_REPLY).setLabel(style.reply).build())
            .setSemanticAction(Action.SEMANTIC_ACTION_REPLY)
            .build()
    }
}
