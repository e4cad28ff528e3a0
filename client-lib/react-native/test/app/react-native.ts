// The parts of the module `react-native` that the package uses.

declare const nativeRove: object;

export const TurboModuleRegistry = { get: (name: string) => (name === "Rove" ? nativeRove : null) };
export const Platform = { OS: "linux" };
export const PermissionsAndroid = {};
