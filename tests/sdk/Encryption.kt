/* Uses an encrypted group, with and without keys. Arguments: `SERVER DIRECTORY` */

package encryption

import chat.rove.Client
import chat.rove.EncryptionNoticeKind
import chat.rove.EncryptionStatus
import chat.rove.Options
import chat.rove.items
import kotlinx.coroutines.flow.first
import kotlinx.coroutines.runBlocking
import kotlinx.coroutines.withTimeout

private const val PASSWORD = "correct horse battery"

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
        for (client in listOf(ann, bob, tablet)) client.shutdown()
    }
}
