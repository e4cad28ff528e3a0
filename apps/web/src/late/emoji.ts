// The emoji picker and the names of emoji. They load when the user first needs one of them.

export { Picker } from "../emoji/picker.tsx";
export { finishName, loadFor, offerEmoji, withEmoji } from "../emoji/typing.tsx";
