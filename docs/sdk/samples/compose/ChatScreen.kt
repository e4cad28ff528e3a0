/**
 * The screen of a conversation, with Jetpack Compose. An example for the use of Rove; it was never
 * compiled.
 *
 * Needs `androidx.compose.material3:material3`, `androidx.lifecycle:lifecycle-viewmodel-compose`
 * and `androidx.lifecycle:lifecycle-runtime-compose`.
 */

package org.example.chat

import androidx.compose.foundation.layout.Arrangement
import androidx.compose.foundation.layout.Column
import androidx.compose.foundation.layout.Row
import androidx.compose.foundation.layout.fillMaxWidth
import androidx.compose.foundation.layout.padding
import androidx.compose.foundation.lazy.LazyColumn
import androidx.compose.foundation.lazy.items
import androidx.compose.foundation.lazy.rememberLazyListState
import androidx.compose.material3.MaterialTheme
import androidx.compose.material3.OutlinedTextField
import androidx.compose.material3.Text
import androidx.compose.material3.TextButton
import androidx.compose.runtime.Composable
import androidx.compose.runtime.LaunchedEffect
import androidx.compose.runtime.getValue
import androidx.compose.runtime.mutableStateOf
import androidx.compose.runtime.remember
import androidx.compose.runtime.setValue
import androidx.compose.runtime.snapshotFlow
import androidx.compose.ui.Alignment
import androidx.compose.ui.Modifier
import androidx.compose.ui.unit.dp
import androidx.lifecycle.ViewModel
import androidx.lifecycle.compose.collectAsStateWithLifecycle
import androidx.lifecycle.viewModelScope
import chat.rove.Conversation
import chat.rove.Delivery
import chat.rove.ItemKind
import chat.rove.RoveException
import chat.rove.TimelineFeed
import chat.rove.TimelineItem
import chat.rove.items
import chat.rove.reason
import kotlinx.coroutines.flow.MutableStateFlow
import kotlinx.coroutines.flow.SharingStarted
import kotlinx.coroutines.flow.emitAll
import kotlinx.coroutines.flow.filter
import kotlinx.coroutines.flow.flow
import kotlinx.coroutines.flow.map
import kotlinx.coroutines.flow.stateIn
import kotlinx.coroutines.launch

/** Get `chat` from `client.conversation(id)` or `client.createDirect(handle)`. */
class ChatModel(private val chat: Conversation) : ViewModel() {
    private val whileVisible = SharingStarted.WhileSubscribed(5_000)
    private val people = chat.people()
    private var timeline: TimelineFeed? = null

    /** The messages, newest first, as the screen shows them. */
    val items = flow {
        val feed = timeline ?: chat.timeline().also { timeline = it }
        emitAll(feed.items.map { it.asReversed() })
    }.stateIn(viewModelScope, whileVisible, emptyList())

    val isSomebodyTyping = people.items
        .map { people -> people.any { it.isTyping } }
        .stateIn(viewModelScope, whileVisible, false)

    val draft get() = chat.draft()

    /** The last error, for the user. */
    val problem = MutableStateFlow<String?>(null)

    /** Runs an action and shows its error. An exception that is not caught would end the app. */
    private fun act(action: suspend () -> Unit) {
        viewModelScope.launch {
            try {
                action()
                problem.value = null
            } catch (error: RoveException) {
                problem.value = error.reason
            }
        }
    }

    fun write(text: String) = act {
        chat.setTyping(text.isNotEmpty())
        chat.saveDraft(text)
    }

    fun send(text: String, onSafe: () -> Unit) = act {
        chat.send(text)
        chat.saveDraft("")
        onSafe()
    }

    fun retry(item: TimelineItem) = act { chat.retry(item.id) }

    fun markRead(item: TimelineItem) = act { chat.markRead(item.id) }

    /** Loads older messages from the device or the server. */
    suspend fun older() {
        try {
            timeline?.older(50)
        } catch (_: RoveException.Offline) {
            // The app tries again when the user scrolls there.
        }
    }

    override fun onCleared() {
        timeline?.close()
        people.close()
        chat.close()
    }
}

@Composable
fun ChatScreen(model: ChatModel) {
    val items by model.items.collectAsStateWithLifecycle()
    val isSomebodyTyping by model.isSomebodyTyping.collectAsStateWithLifecycle()
    val problem by model.problem.collectAsStateWithLifecycle()
    val list = rememberLazyListState()

    LaunchedEffect(items.firstOrNull()?.id) {
        items.firstOrNull()?.let(model::markRead)
    }
    LaunchedEffect(list) {
        snapshotFlow { (list.layoutInfo.visibleItemsInfo.lastOrNull()?.index ?: 0) >= list.layoutInfo.totalItemsCount - 10 }
            .filter { isNearTheEnd -> isNearTheEnd }
            .collect { model.older() }
    }
    Column {
        LazyColumn(Modifier.weight(1f).fillMaxWidth(), state = list, reverseLayout = true) {
            items(items, key = { it.id }) { item -> Line(item, onRetry = { model.retry(item) }) }
        }
        if (isSomebodyTyping) Text("…", Modifier.padding(horizontal = 16.dp))
        problem?.let { Text(it, color = MaterialTheme.colorScheme.error) }
        Field(model)
    }
}

@Composable
private fun Line(item: TimelineItem, onRetry: () -> Unit) {
    val text = when (item.kind) {
        ItemKind.MESSAGE -> item.text
        ItemKind.DELETED -> "Message deleted"
        ItemKind.BLOCKED -> "Message of a blocked account"
        ItemKind.CREATED -> "The conversation begins"
        ItemKind.MEMBERS_CHANGED, ItemKind.ROLES_CHANGED -> "The members have changed"
        ItemKind.TITLE_CHANGED -> "The group is now called ${item.text}"
        ItemKind.SETTINGS_CHANGED -> "${item.authorName} ${item.text}"
        ItemKind.MISSING -> "Earlier messages are not here"
        ItemKind.UNKNOWN -> "Update the app to see this"
    }
    Row(
        Modifier.fillMaxWidth().padding(horizontal = 16.dp, vertical = 4.dp),
        horizontalArrangement = if (item.isMine) Arrangement.End else Arrangement.Start,
    ) {
        Column(horizontalAlignment = if (item.isMine) Alignment.End else Alignment.Start) {
            if (!item.isMine) Text(item.authorName, style = MaterialTheme.typography.labelSmall)
            Text(text)
            if (item.reactions.isNotEmpty()) Text(item.reactions.joinToString(" ") { it.text })
            when (item.delivery) {
                Delivery.QUEUED, Delivery.SENT -> Text("Sending", style = MaterialTheme.typography.labelSmall)
                Delivery.REFUSED -> TextButton(onRetry) { Text("Not sent. Try again") }
                Delivery.POSTED -> {}
            }
        }
    }
}

@Composable
private fun Field(model: ChatModel) {
    var text by remember { mutableStateOf(model.draft) }
    Row(Modifier.padding(8.dp), verticalAlignment = Alignment.CenterVertically) {
        OutlinedTextField(
            value = text,
            onValueChange = {
                text = it
                model.write(it)
            },
            modifier = Modifier.weight(1f),
        )
        TextButton(
            onClick = {
                model.send(text, onSafe = { text = "" })
            },
            enabled = text.isNotBlank(),
        ) { Text("Send") }
    }
}
