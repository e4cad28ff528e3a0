// The list of the user's conversations.
import type { ReactElement } from "react";
import { FlatList, Pressable, Text } from "react-native";
import { useConversations } from "rove-react-native";
import { styles } from "./styles.ts";

export function Conversations({ onOpen }: { readonly onOpen: (id: string) => void }): ReactElement {
  const { items, isLoaded, error, loadMore } = useConversations();
  return (
    <FlatList
      data={items}
      keyExtractor={(item) => item.id}
      onEndReached={loadMore}
      ListHeaderComponent={error ? <Text style={styles.error}>{error.message}</Text> : null}
      ListEmptyComponent={isLoaded ? <Text style={styles.note}>No conversations</Text> : null}
      renderItem={({ item }) => (
        <Pressable role="button" style={styles.row} onPress={() => onOpen(item.id)}>
          <Text style={styles.title}>{item.unread > 0 ? `${item.title} (${item.unread})` : item.title}</Text>
          <Text numberOfLines={1}>{item.last?.summary}</Text>
        </Pressable>
      )}
    />
  );
}
