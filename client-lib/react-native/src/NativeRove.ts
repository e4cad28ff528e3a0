// The C++ module, as React Native's codegen reads it. It has the four functions of `rove.h`.

import { type TurboModule, TurboModuleRegistry } from "react-native";

export interface Spec extends TurboModule {
  open(options: string): number;
  /** Returns the number for `cancel`. */
  call(client: number, name: string, args: string, callback: (isError: boolean, json: string) => void): number;
  cancel(client: number, call: number): void;
  close(client: number, callback: (isError: boolean, json: string) => void): void;
}

export default TurboModuleRegistry.get<Spec>("Rove");
