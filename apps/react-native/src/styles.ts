import { StyleSheet } from "react-native";

export const styles = StyleSheet.create({
  screen: { flex: 1 },
  centre: { flex: 1, justifyContent: "center", gap: 12, padding: 24 },
  bar: { flexDirection: "row", alignItems: "center", gap: 8, padding: 8 },
  row: { padding: 12, borderBottomWidth: StyleSheet.hairlineWidth, borderColor: "#ccc" },
  title: { fontWeight: "bold" },
  note: { padding: 4, color: "#555" },
  error: { padding: 4, color: "#b00020" },
  message: {
    alignSelf: "flex-start",
    maxWidth: "80%",
    margin: 4,
    padding: 8,
    borderRadius: 8,
    backgroundColor: "#eee",
  },
  mine: { alignSelf: "flex-end", backgroundColor: "#d7e8ff" },
  field: { flex: 1, maxHeight: 120, padding: 8, borderWidth: 1, borderRadius: 8, borderColor: "#767676" },
});
