/* Uses the screen models as an app does, with a phone. Arguments: `SERVER DIRECTORY` */

package models

import chat.rove.Client
import chat.rove.ComposerMode
import chat.rove.ComposerModel
import chat.rove.ConnectionStatus
import chat.rove.Conversation
import chat.rove.ConversationListModel
import chat.rove.Delivery
import chat.rove.EncryptionStatus
import chat.rove.ErrorCode
import chat.rove.ItemKind
import chat.rove.LossReason
import chat.rove.Obstacle
import chat.rove.Options
import chat.rove.Phone
import chat.rove.PhoneSystem
import chat.rove.Right
import chat.rove.Role
import chat.rove.RoveException
import chat.rove.SecretStore
import chat.rove.SessionModel
import chat.rove.SessionState
import chat.rove.TimelineItem
import chat.rove.TimelineModel
import chat.rove.Unsent
import chat.rove.code
import chat.rove.items
import chat.rove.obstacle
import chat.rove.use
import kotlinx.coroutines.CompletableDeferred
import kotlinx.coroutines.CoroutineScope
import kotlinx.coroutines.cancelChildren
import kotlinx.coroutines.delay
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withTimeoutOrNull
import kotlinx.coroutines.yield
import java.util.concurrent.ConcurrentHashMap

private const val PASSWORD = "correct horse battery"

private class Secrets : SecretStore {
    private val secrets = ConcurrentHashMap<String, ByteArray>()

    @Volatile
    var isLocked = false

    private fun unlocked() = secrets.also { check(!isLocked) { "locked" } }

    override fun get(name: String) = unlocked()[name]

    override fun put(name: String, secret: ByteArray) = unlocked().set(name, secret)

    override fun delete(name: String) {
        unlocked().remove(name)
    }
}

private object NoJobs : PhoneSystem {
    override fun scheduleJob(unsent: Unsent) = Unit

    override fun cancelJob() = Unit
}

private suspend fun until(what: String, isSo: suspend () -> Boolean) {
    checkNotNull(withTimeoutOrNull(60_000) { while (!isSo()) delay(10) }) { "waited in vain for $what" }
}

private fun List<TimelineItem>.texts() = filter { it.kind == ItemKind.MESSAGE }.map { it.text }

private suspend fun SessionModel.settled(): SessionState {
    until("the end of the action") { !isBusy.value }
    return state.value
}

private suspend fun SessionModel.client() = (settled() as SessionState.LoggedIn).client

fun main(args: Array<String>) = runBlocking {
    val (server, directory) = args
    val secrets = Secrets()
    val options = Options("$directory/ann.db", secrets)
    val bob = Client.signUp(server, "bob", PASSWORD, Options("$directory/bob.db"))
    val phone = Phone(options, NoJobs)
    val client = signUp(SessionModel(phone, this), server)
    val id = list(client, bob)
    val atBob = bob.conversation(id)
    timeline(client, id, atBob)
    composer(client, id, atBob)
    failures(client, id)
    refusals(client, bob)
    longTimeline(client)
    unread(client, bob)
    windows(client, id, atBob)
    oldConversation(client, bob)
    leave(phone, client, id, atBob)
    client.shutdown()

    // The next start of the app finds the secrets locked, and loses nothing.
    secrets.isLocked = true
    val session = SessionModel(Phone(options, NoJobs), this)
    check((session.settled() as SessionState.Failed).error.obstacle == Obstacle.SECRETS_LOCKED)
    secrets.isLocked = false
    session.open()
    val again = ComposerModel(session.client(), id, this)
    until("the stored draft") { again.text.value == "For tomorrow" }

    session.client().enableEncryption()
    Client.logIn(server, "ann", PASSWORD, Options("$directory/other.db")).use { other ->
        other.revokeDevice(other.devices().first { !it.isThis }.id)
    }
    until("the log-in screen after the revocation") { session.state.value == SessionState.LoggedOut }
    session.logIn(server, "bob", PASSWORD)
    check(session.settled() == SessionState.LoggedOut && session.loss.value?.reason == LossReason.LOGGED_OUT)
    session.cancelLoss()
    session.logIn(server, "ann", PASSWORD)
    check(session.client().handle() == "ann" && session.client().encryptionStatus() == EncryptionStatus.ON)
    session.logOut()
    check(session.settled() is SessionState.LoggedIn && session.loss.value?.reason == LossReason.NO_CODE)
    session.acceptLoss()
    check(session.settled() == SessionState.LoggedOut && session.error.value == null)
    bob.shutdown()
    coroutineContext.cancelChildren()
}

private suspend fun signUp(session: SessionModel, server: String): Client {
    check(session.settled() == SessionState.LoggedOut)
    session.logIn(server, "bob", "a wrong password")
    check(session.settled() == SessionState.LoggedOut && session.error.value?.code == ErrorCode.UNAUTHENTICATED)
    // A double tap, with the spaces that a keyboard adds.
    repeat(2) { session.signUp("$server\n", "ann ", PASSWORD) }
    return session.client().also {
        check(session.error.value == null) { "${session.error.value}" }
        session.close()
    }
}

private suspend fun CoroutineScope.list(client: Client, bob: Client): String {
    val list = ConversationListModel(client, this)
    until("the empty list") { list.isLoaded.value }
    list.createDirect("nobody") { error("there is no such account") }
    until("the error") { list.error.value is RoveException.NotFound }
    val created = CompletableDeferred<String>()
    list.createDirect("bob") { created.complete(it) }
    val id = created.await()
    check(list.error.value == null)
    val atBob = bob.createDirect("ann")
    (1..60).map { atBob.send("$it") }.last().posted()
    until("the unread messages") { list.items.value.singleOrNull()?.let { it.id == id && it.unread == 60L } == true }
    list.close()
    return id
}

private suspend fun CoroutineScope.timeline(client: Client, id: String, atBob: Conversation) {
    val timeline = TimelineModel(client, id, this)
    until("the newest message") { timeline.items.value.lastOrNull()?.text == "60" }
    until("the title") { timeline.title.value == "bob" }
    until("all messages") {
        timeline.loadOlder()
        !timeline.hasOlder.value && timeline.items.value.texts() == (1..60).map { "$it" }
    }
    timeline.markRead()
    client.conversation(id).use { chat -> until("the read mark") { chat.summary()?.unread == 0L } }
    until("the name of the typist") {
        atBob.setTyping(true)
        timeline.typing.value == listOf("bob")
    }
    atBob.setTyping(false)
    until("the end of the typing") { timeline.typing.value.isEmpty() }
    timeline.react(timeline.items.value.last(), "👍")
    until("the reaction") { atBob.items(1).last().reactions.singleOrNull()?.text == "👍" }
    check(timeline.error.value == null)
    timeline.close()
}

private suspend fun CoroutineScope.composer(client: Client, id: String, atBob: Conversation) {
    val (timeline, composer) = TimelineModel(client, id, this) to ComposerModel(client, id, this)
    until("the timeline") { timeline.items.value.isNotEmpty() }
    val question = timeline.items.value.last()
    composer.setText(" ")
    check(!composer.canSend.value)
    atBob.people().use { people ->
        until("the typing") {
            composer.setText(composer.text.value + "x")
            people.items.first().any { it.isTyping }
        }
    }
    composer.reply(question)
    composer.setText("Helo")
    repeat(2) { composer.send() }
    check(composer.text.value == "" && composer.mode.value == ComposerMode.New)
    until("the reply") { atBob.items(2).texts() == listOf("60", "Helo") }
    check(atBob.items(1).last().replyTo == question.position)

    until("the own message") { timeline.items.value.last().let { it.isMine && it.delivery == Delivery.POSTED } }
    val mine = timeline.items.value.last()
    composer.setText("A draft")
    composer.edit(mine)
    check(composer.text.value == "Helo")
    composer.setText("Hello")
    composer.send()
    check(composer.text.value == "A draft")
    until("the edit") { atBob.items(2).texts() == listOf("60", "Hello") }
    composer.edit(mine)
    composer.setText("Typed")
    timeline.delete(mine)
    until("the end of the edit") { composer.mode.value == ComposerMode.New }
    check(composer.text.value == "Typed\nA draft")
    composer.setText("A draft")
    until("the deletion") { atBob.items(1).last().kind == ItemKind.DELETED }
    check(composer.error.value == null && timeline.error.value == null)
    composer.close()
    timeline.close()
}

private suspend fun CoroutineScope.failures(client: Client, id: String) {
    ComposerModel(client, id, this).use { composer ->
        // Too long, and half an emoji.
        for (text in listOf("x".repeat(20_000), "👍".take(1))) {
            composer.setText(text)
            composer.send()
            until("the text in the field") { composer.text.value == text && composer.error.value != null }
            check(composer.error.value is RoveException.InvalidInput) { "${composer.error.value}" }
        }
    }
    TimelineModel(client, "no id", this).use { timeline ->
        until("the error") { timeline.error.value is RoveException.InvalidInput }
    }
}

private suspend fun CoroutineScope.refusals(client: Client, bob: Client) {
    val group = bob.createGroup("News", listOf(client.account()))
    group.setRight(Right.POST, Role.ADMIN)
    val list = ConversationListModel(client, this)
    until("the group") { list.items.value.any { it.id == group.id() } }
    val (timeline, composer) = TimelineModel(client, group.id(), this) to ComposerModel(client, group.id(), this)
    for (text in listOf("Never mind", "May I?")) {
        composer.setText(text)
        composer.send()
    }
    fun refused() = timeline.items.value.filter { it.delivery == Delivery.REFUSED }
    until("the refusals") { refused().size == 2 }
    group.setRight(Right.POST, Role.MEMBER)
    client.conversation(group.id()).use { chat -> until("the right") { chat.can(Right.POST) } }
    val (first, second) = refused()
    timeline.cancel(first)
    timeline.retry(second)
    until("the second attempt") { group.items().texts() == listOf("May I?") && refused().isEmpty() }
    listOf(list, timeline, composer).forEach { it.close() }
}

/** A timeline holds 1,000 items. The user scrolls to the start of a longer one, and back. */
private suspend fun CoroutineScope.longTimeline(client: Client) {
    val notes = client.notes()
    for (batch in (1..1_010).chunked(500)) batch.map { notes.send("$it") }.last().posted()
    val timeline = TimelineModel(client, notes.id(), this)
    until("the start") {
        timeline.loadOlder()
        timeline.items.value.texts().firstOrNull() == "1" && timeline.hasNewer.value
    }
    until("the end") {
        timeline.loadNewer()
        timeline.items.value.last().text == "1010" && !timeline.hasNewer.value && timeline.hasOlder.value
    }
    timeline.close()
}

/** Of many unread messages, only those become read that were on a screen with the focus. */
private suspend fun CoroutineScope.unread(client: Client, bob: Client) {
    val group = bob.createGroup("Busy", listOf(client.account()))
    (1..150).map { group.send("$it") }.last().posted()
    val chat = client.conversation(group.id())
    until("the messages") { chat.summary()?.unread == 150L }
    val timeline = TimelineModel(client, group.id(), this)
    suspend fun show(numbers: IntRange, hasFocus: Boolean = true) {
        until("the rows $numbers") { timeline.items.value.texts().containsAll(numbers.map { "$it" }) }
        timeline.setVisible(timeline.items.value.filter { it.text.toIntOrNull() in numbers }, hasFocus)
        yield()
    }
    timeline.showUnread()
    show(1..20, hasFocus = false)
    show(1..10)
    until("the first screen") { chat.summary()?.unread == 140L }
    timeline.showNewest()
    show(141..150)
    until("the offer") { timeline.hasUnseen.value }
    check(chat.summary()?.unread == 140L)
    timeline.showUnread()
    until("the first unread") { timeline.items.value.find { it.id == timeline.firstUnread.value }?.text == "11" }
    show(11..20)
    until("the second screen") { chat.summary()?.unread == 130L && !timeline.hasUnseen.value }
    check(timeline.error.value == null)
    timeline.close()
}

/** A second window gets the reply and the edit of the first, and a sent draft leaves both. */
private suspend fun CoroutineScope.windows(client: Client, id: String, atBob: Conversation) {
    val chat = client.conversation(id)
    chat.send("Mine").posted()
    val mine = chat.items(1).last()
    val one = ComposerModel(client, id, this)
    one.setText("An answer")
    one.reply(mine)
    one.edit(mine)
    one.setText("Mine, edited")
    val other = ComposerModel(client, id, this)
    until("the edit") { other.mode.value is ComposerMode.Edit && other.text.value == "Mine, edited" }
    other.send()
    until("the reply") {
        listOf(one, other).all { it.mode.value is ComposerMode.Reply && it.text.value == "An answer" }
    }
    other.send()
    until("the empty field") { one.text.value == "" && one.mode.value == ComposerMode.New }
    until("both posts") { atBob.items(2).texts() == listOf("Mine, edited", "An answer") }
    check(atBob.items(1).last().replyTo == mine.position)
    listOf(one, other).forEach { it.close() }
}

private suspend fun CoroutineScope.oldConversation(client: Client, bob: Client) {
    repeat(100) { bob.createGroup("Newer $it", listOf(client.account())).close() }
    ConversationListModel(client, this).use { list ->
        until("a full page") { list.items.value.count { it.title.startsWith("Newer") } == 100 }
        list.search("busy")
        until("the old group") { list.items.value.map { it.title } == listOf("Busy") }
    }
}

/** The user sends a message, leaves the screen and the app at once, and returns for a draft. */
private suspend fun CoroutineScope.leave(phone: Phone, client: Client, id: String, atBob: Conversation) {
    val chat = client.conversation(id)
    suspend fun write(text: String) = ComposerModel(client, id, this).apply {
        setText(text)
        until("the saved draft") { chat.draft() == text }
    }
    write("Good night").use { it.send() }
    phone.setOnScreen(false)
    until("the last message") { atBob.items(1).texts() == listOf("Good night") }
    phone.asleep()
    check(client.state().status == ConnectionStatus.PAUSED)
    phone.setOnScreen(true)
    until("the empty draft") { chat.draft() == "" }
    write("For tomorrow").close()
}
