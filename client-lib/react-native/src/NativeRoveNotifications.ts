// The specification from which React Native's codegen writes the glue for Android and iOS.
import { type TurboModule, TurboModuleRegistry } from "react-native";

export interface Spec extends TurboModule {
  /** Resolves to whether notifications are allowed. On iOS, it first asks the user. */
  requestPermission(): Promise<boolean>;
  setFcmToken(token: string): Promise<void>;
  pushFailure(): Promise<string | null>;
  /** Resolves to the conversation of the last tap that was not yet reported, or of the next one. */
  nextTap(): Promise<string>;
  clear(conversation: string | null): void;
}

export default TurboModuleRegistry.get<Spec>("RoveNotifications");
