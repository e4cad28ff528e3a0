// The package under the name that the scenarios of client-lib/web import. They open many clients
// without a store, which Node keeps in memory. Here each gets a file.

import * as rove from "rove-react-native";
import { temporaryDirectory } from "./support.ts";

/** The place of the options among the arguments of each function. */
const OPTIONS_AT = {
  signUp: 3,
  logIn: 3,
  logInAsUser: 3,
  logInWithIdToken: 2,
  logInAgain: 3,
  open: 0,
  resetPassword: 3,
};

function withStore([name, at]: [string, number]) {
  const enter = (...args: object[]) => {
    const { store = temporaryDirectory(), ...options }: rove.Options = args[at] ?? {};
    return Reflect.get(rove.Client, name)(...args.slice(0, at), { ...options, store });
  };
  return [name, enter];
}

export const Client = Object.fromEntries(Object.entries(OPTIONS_AT).map(withStore));
export const configure = undefined;
