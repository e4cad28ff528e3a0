/* Uses an encrypted group, with and without keys. Arguments: `SERVER DIRECTORY` */

package encryption

import chat.rove.Client
import chat.rove.Conversation
import chat.rove.EncryptionNoticeKind
import chat.rove.EncryptionStatus
import chat.rove.Member
import chat.rove.Options
import chat.rove.Role
import chat.rove.TimelineModel
import chat.rove.items
import kotlinx.coroutines.coroutineScope
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withTimeout

private const val PASSWORD = "correct horse battery"

/** Bob has verified Ann. She adds Eve, and his post waits for his answer. */
private suspend fun asksAboutReader(group: Conversation, ann: Client, bob: Client, eve: Client) = coroutineScope {
    eve.enableEncryption()
    bob.askAboutReaders(true)
    bob.verifyIdentity(ann.account(), ann.safetyNumber(bob.account()).digits)
    TimelineModel(bob, group.id(), this).use { model ->
        group.changeMembers(listOf(Member(eve.account(), Role.MEMBER)))
        val post = bob.conversation(group.id()).send("held")
        model.readers.first { it?.unaccepted == listOf(eve.account()) }
        model.acceptReaders(listOf(eve.account()))
        post.posted()
        model.readers.first { it?.unaccepted?.isEmpty() == true }
        check(model.items.first { items -> items.any { it.notice?.isWarning == true } }.any { it.isEncrypted })
    }
    eve.shutdown()
}

fun main(args: Array<String>) = runBlocking {
    val (server, directory) = args
    withTimeout(60_000) {
        val (ann, bob) = listOf("ann", "bob").map { Client.signUp(server, it, PASSWORD, Options("$directory/$it.db")) }
        for (client in listOf(ann, bob)) client.enableEncryption()
        val group = ann.createEncryptedGroup("Plans", listOf(bob.account()))
        group.send("secret").posted()
        check(group.summary()?.isEncrypted == true)
        bob.conversation(group.id()).timeline().items.first { items -> items.any { it.text == "secret" } }

        val tablet = Client.logIn(server, "bob", PASSWORD, Options("$directory/tablet.db"))
        check(tablet.encryptionStatus() == EncryptionStatus.NEEDS_LINK)
        val closed = setOf(EncryptionNoticeKind.NOT_OPENED, EncryptionNoticeKind.BEFORE_DEVICE)
        val shown = tablet.conversation(group.id()).timeline().items.first { items ->
            items.any { it.notice?.kind in closed }
        }
        check(shown.none { it.text == "secret" })
        asksAboutReader(group, ann, bob, Client.signUp(server, "eve", PASSWORD, Options("$directory/eve.db")))
        for (client in listOf(ann, bob, tablet)) client.shutdown()
    }
}
