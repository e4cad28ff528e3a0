// Push notifications. The adapters for Android and iOS register the device and show the messages,
// also while no JavaScript runs.
import { PermissionsAndroid, Platform } from "react-native";
import NativeRoveNotifications, { type Spec } from "./NativeRoveNotifications.ts";

/** Android 13 introduced the permission for notifications. */
const ANDROID_13 = 33;

const tapListeners = new Set<{ readonly listener: (conversationId: string) => void }>();
let isWaitingForTap = false;
let unreportedTap: string | undefined;

function native(): Spec {
  if (NativeRoveNotifications == null) {
    throw new Error("The app lacks the native code of rove-react-native. Build it again; Expo Go cannot load it.");
  }
  return NativeRoveNotifications;
}

/**
 * Asks the user to allow notifications, and returns whether they are allowed. After a refusal, only
 * the system's settings can change that. On iOS, Rove then registers the device by itself.
 */
export async function requestNotifications(): Promise<boolean> {
  if (Platform.OS === "android" && Platform.Version >= ANDROID_13) {
    await PermissionsAndroid.request("android.permission.POST_NOTIFICATIONS");
  }
  return native().requestPermission();
}

/**
 * Sets the device's token or installation id from Firebase. Call it at each start and whenever the
 * token changes, also before a login. It does nothing on iOS, where Rove uses APNs directly.
 */
export async function setFcmToken(token: string): Promise<void> {
  await native().setFcmToken(token);
}

/** Returns why the last registration with the server has failed, as a text for developers. */
export async function pushFailure(): Promise<string | undefined> {
  return (await native().pushFailure()) ?? undefined;
}

/** Removes the notifications of a conversation, or all those of Rove. */
export function clearNotifications(conversationId?: string): void {
  native().clear(conversationId ?? null);
}

/**
 * Calls `listener` when the user taps a notification, and returns a function that unsubscribes.
 * The last tap without a listener, such as the one that has started the app, is reported too.
 */
export function onNotificationTap(listener: (conversationId: string) => void): () => void {
  if (!isWaitingForTap) waitForTap();
  const subscription = { listener };
  tapListeners.add(subscription);
  // Not at once, because StrictMode ends the first subscription of an effect.
  queueMicrotask(reportTap);
  return () => void tapListeners.delete(subscription);
}

function waitForTap(): void {
  void native()
    .nextTap()
    .then((conversationId) => {
      unreportedTap = conversationId;
      waitForTap();
      reportTap();
    });
  isWaitingForTap = true;
}

function reportTap(): void {
  const conversationId = unreportedTap;
  if (conversationId === undefined || tapListeners.size === 0) return;
  unreportedTap = undefined;
  for (const { listener } of Array.from(tapListeners)) listener(conversationId);
}
