// The login, and the choice between the list and a chat.
import { type ReactElement, useEffect, useState } from "react";
import { ActivityIndicator, BackHandler, Button, Text, View } from "react-native";
import { RoveProvider, onNotificationTap, requestNotifications, useConnection, useSession } from "rove-react-native";
import { Chat } from "./Chat.tsx";
import { Conversations } from "./Conversations.tsx";
import { styles } from "./styles.ts";

/** The users of the tutorial's backend. A real app takes its user from its own login. */
const USERS: readonly string[] = ["alice", "bob"];

interface AppProps {
  /** The address that `rove-server dev` prints. */
  readonly server: string | undefined;
  /** The URL of the backend that hands out login tokens. */
  readonly backend: string | undefined;
}

async function fetchToken(backend: string, userId: string): Promise<string> {
  const response = await fetch(`${backend}/session?user=${encodeURIComponent(userId)}`, { method: "POST" });
  if (!response.ok) throw new Error(`The backend has refused the login: ${await response.text()}`);
  return response.text();
}

export function App({ server, backend }: AppProps): ReactElement {
  const [userId, setUserId] = useState<string>();
  if (!server || !backend) {
    return <Text style={styles.error}>Set EXPO_PUBLIC_ROVE_SERVER and EXPO_PUBLIC_BACKEND, as in the README.</Text>;
  }
  if (userId === undefined) {
    return (
      <View style={styles.centre}>
        {USERS.map((user) => (
          <Button key={user} title={`Log in as ${user}`} onPress={() => setUserId(user)} />
        ))}
      </View>
    );
  }
  return (
    <RoveProvider server={server} userId={userId} fetchToken={() => fetchToken(backend, userId)}>
      <Session />
    </RoveProvider>
  );
}

function Session(): ReactElement {
  const { status, error, retry } = useSession();
  if (status === "opening") return <ActivityIndicator style={styles.centre} />;
  if (status === "ready") return <Screens />;
  return (
    <View style={styles.centre}>
      <Text style={styles.error}>{error?.message ?? "You are logged out."}</Text>
      <Button title="Log in again" onPress={retry} />
    </View>
  );
}

function Screens(): ReactElement {
  const [openId, setOpenId] = useState<string>();
  const { status } = useConnection();
  useEffect(() => void requestNotifications().catch(console.warn), []);
  useEffect(() => onNotificationTap(setOpenId), []);
  useEffect(() => {
    const back = BackHandler.addEventListener("hardwareBackPress", () => {
      setOpenId(undefined);
      return openId !== undefined;
    });
    return () => back.remove();
  }, [openId]);
  return (
    <>
      {status === "disconnected" && <Text style={styles.note}>No connection. Your messages are sent later.</Text>}
      {openId === undefined ? (
        <Conversations onOpen={setOpenId} />
      ) : (
        <Chat key={openId} id={openId} onBack={() => setOpenId(undefined)} />
      )}
    </>
  );
}
