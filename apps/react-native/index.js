// Starts the app, and connects it to the native libraries other than Rove.
import { registerRootComponent } from "expo";
import { addPushTokenListener, getDevicePushTokenAsync } from "expo-notifications";
import { Platform } from "react-native";
import { SafeAreaProvider, SafeAreaView } from "react-native-safe-area-context";
import { setFcmToken } from "rove-react-native";
import { App } from "./src/App.tsx";

if (Platform.OS === "android") {
  const report = (token) => setFcmToken(token.data).catch(console.warn);
  addPushTokenListener(report);
  getDevicePushTokenAsync().then(report, (error) => console.log(`No push without Firebase: ${error}`));
}

registerRootComponent(() => (
  <SafeAreaProvider>
    <SafeAreaView style={{ flex: 1, backgroundColor: "white" }}>
      <App server={process.env.EXPO_PUBLIC_ROVE_SERVER} backend={process.env.EXPO_PUBLIC_BACKEND} />
    </SafeAreaView>
  </SafeAreaProvider>
));
