// The arguments, commands and events of an app. device.py describes the lines.

import { createInterface } from "node:readline";

export const settings = JSON.parse(process.argv[2]);
export const conversations = Object.keys(settings.cursors);

/** Prints an event with the time of the monotonic clock, which all processes share. */
export function report(event, fields = {}) {
    console.log(JSON.stringify({ event, at: Number(process.hrtime.bigint()) / 1e9, ...fields }));
}

/** Runs the commands one after the other. At the end of the input, closes the app and exits. */
export async function serve(app) {
    for await (const line of createInterface({ input: process.stdin })) {
        const command = JSON.parse(line);
        if (command.do === "post") await app.post(conversations[command.conversation], command.text);
        else await app[command.do](command);
    }
    await app.close();
    process.exit(0);
}
