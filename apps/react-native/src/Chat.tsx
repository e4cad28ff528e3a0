// One conversation: its messages, and the field in which the user writes.
import { type ReactElement, memo, useCallback, useEffect, useMemo, useState } from "react";
import { AppState, Button, FlatList, KeyboardAvoidingView, Text, TextInput, View, type ViewToken } from "react-native";
import { type Conversation, type TimelineItem, clearNotifications } from "rove-react-native";
import { useComposer, useConversation, useTimeline, useTyping } from "rove-react-native";
import { styles } from "./styles.ts";

interface ConversationProps {
  readonly conversation: Conversation | undefined;
}

export function Chat({ id, onBack }: { readonly id: string; readonly onBack: () => void }): ReactElement {
  const { conversation, summary, error } = useConversation({ id });
  const typing = useTyping(conversation);
  useEffect(() => clearNotifications(id), [id]);
  return (
    <KeyboardAvoidingView behavior="padding" style={styles.screen}>
      <View style={styles.bar}>
        <Button title="Back" onPress={onBack} />
        <Text style={styles.title}>{summary?.title}</Text>
      </View>
      {error && <Text style={styles.error}>{error.message}</Text>}
      <Messages conversation={conversation} />
      {typing.length > 0 && <Text style={styles.note}>Typing: {typing.map((user) => user.name).join(", ")}</Text>}
      <Composer conversation={conversation} />
    </KeyboardAvoidingView>
  );
}

function useIsActive(): boolean {
  const [state, setState] = useState(AppState.currentState);
  useEffect(() => {
    const subscription = AppState.addEventListener("change", setState);
    return () => subscription.remove();
  }, []);
  return state === "active";
}

function Messages({ conversation }: ConversationProps): ReactElement {
  const timeline = useTimeline(conversation, { start: "newest" });
  const { items, setVisible } = timeline;
  // An inverted list begins at the bottom, and keeps its place when older items arrive.
  const newestFirst = useMemo(() => [...items].reverse(), [items]);

  const [visibleIds, setVisibleIds] = useState<readonly string[]>([]);
  const isActive = useIsActive();
  const onViewable = useCallback(({ viewableItems }: { viewableItems: ViewToken<TimelineItem>[] }) => {
    setVisibleIds(viewableItems.map((token) => token.item.id));
  }, []);
  useEffect(() => {
    const visible = items.filter((item) => visibleIds.includes(item.id));
    setVisible(visible, isActive);
  }, [items, visibleIds, isActive, setVisible]);

  return (
    <>
      {timeline.error && <Text style={styles.error}>{timeline.error.message}</Text>}
      {timeline.hasUnseen && <Button title="Mark earlier messages as read" onPress={timeline.markRead} />}
      <FlatList
        inverted
        data={newestFirst}
        keyExtractor={(item) => item.id}
        renderItem={({ item }) => <Message item={item} />}
        onEndReached={timeline.loadOlder}
        onStartReached={timeline.loadNewer}
        onViewableItemsChanged={onViewable}
      />
    </>
  );
}

const Message = memo(function Message({ item }: { readonly item: TimelineItem }): ReactElement {
  return (
    <View style={[styles.message, item.isMine && styles.mine]}>
      {!item.isMine && <Text style={styles.title}>{item.authorName}</Text>}
      <Text>{item.text || item.summary}</Text>
      {item.delivery === "queued" && <Text style={styles.note}>Sending…</Text>}
      {item.delivery === "refused" && <Text style={styles.error}>Not sent</Text>}
    </View>
  );
});

function Composer({ conversation }: ConversationProps): ReactElement {
  const { text, setText, canSend, send, error } = useComposer(conversation);
  return (
    <>
      {error && <Text style={styles.error}>{error.message}</Text>}
      <View style={styles.bar}>
        <TextInput multiline aria-label="Message" style={styles.field} value={text} onChangeText={setText} />
        <Button title="Send" disabled={!canSend} onPress={send} />
      </View>
    </>
  );
}
