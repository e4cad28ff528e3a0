// Follows a page of docs/tutorials block by block. Only its build step and its ports are replaced.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { accessSync, constants, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { program, temporaryDirectory, until, type Scope } from "../support/basics.ts";
import { reservePort } from "../support/ports.ts";

const CHECKOUT = resolve("../..");

/** The variables with which npm reaches its registry from this machine, and keeps its cache. */
const REGISTRY_SETTINGS = {
  npm_config_userconfig: join(homedir(), ".npmrc"),
  npm_config_cache: join(homedir(), ".npm"),
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) =>
      /^(npm_config_(registry|userconfig|cache)|node_extra_ca_certs|(https?|no)_proxy)$/i.test(name),
    ),
  ),
  npm_config_prefer_offline: "true",
  npm_config_audit: "false",
};

interface Block {
  /** The text between the previous block and this one. */
  prose: string;
  language: string;
  code: string;
}

export class Tutorial {
  /** The environment after the build step, without the settings of this machine's user. */
  readonly env = {
    PATH: `${process.env.ROVE_BIN ?? dirname(program("rove"))}:${process.env.PATH}`,
    CHECKOUT,
    HOME: temporaryDirectory(),
    LANG: "C.UTF-8",
    ...REGISTRY_SETTINGS,
    npm_config_update_notifier: "false",
  };
  readonly #shell = spawn("bash", ["-euo", "pipefail"], { cwd: this.env.HOME, env: this.env, detached: true });
  readonly #blocks: Block[];
  #output = "";

  private constructor(
    scope: Scope,
    readonly text: string,
  ) {
    scope.after(() => this.#kill());
    const matches = [...text.matchAll(/(.*?)^```(\w*)\n(.*?)^```$/gms)];
    this.#blocks = matches.map(([, prose = "", language = "", code = ""]) => ({ prose, language, code }));
    this.#shell.stdout.setEncoding("utf8").on("data", (data: string) => (this.#output += data));
    this.#shell.stdin.write("exec 2>&1\n");
  }

  /** Reads a page, gives it free ports, and skips its build step. */
  static async open(scope: Scope, name: string): Promise<Tutorial> {
    let text = readFileSync(join(CHECKOUT, "docs/tutorials", name), "utf8");
    for (const port of new Set(text.match(/(?<=(localhost|127\.0\.0\.1):)\d+/g))) {
      text = text.replaceAll(new RegExp(`\\b${port}\\b`, "g"), String(await reservePort()));
    }
    const tutorial = new Tutorial(scope, text);
    for (const line of tutorial.take("## Build").trim().split("\n")) {
      if (!line.startsWith("export PATH=")) accessSync(join(CHECKOUT, line.split(" ")[0]!), constants.X_OK);
    }
    return tutorial;
  }

  /** Returns the code of the next block, which `words` must introduce. */
  take(words: string): string {
    const block = this.#blocks.shift();
    assert.ok(block, `the page ends before "${words}"`);
    assert.ok(block.prose.includes(words), `expected "${words}" in: ${block.prose}`);
    return block.code;
  }

  /** Runs or saves the blocks before the one that `words` introduce, or else all that are left. */
  async follow(words?: string): Promise<void> {
    const count = words ? this.#blocks.findIndex(({ prose }) => prose.includes(words)) : this.#blocks.length;
    assert.ok(count > 0, `no block is left before "${words}"`);
    for (const { prose, language, code } of this.#blocks.splice(0, count)) {
      const file = /as\s`([\w.]+)`:\s*$/.exec(prose)?.[1];
      assert.ok(file ?? language === "sh", `the page does not say what to do with:\n${code}`);
      await this.run(file ? `cat >${file} <<'END_OF_FILE'\n${code}END_OF_FILE` : code);
    }
  }

  /** Runs commands in the reader's shell, and returns their output. */
  async run(commands: string): Promise<string> {
    const start = this.#output.length;
    const marker = `[done ${start}]\n`;
    this.#shell.stdin.write(`{\n${commands}\n} </dev/null\nprintf '${marker}'\n`);
    await this.printed(marker);
    return this.#output.slice(start).replace(marker, "").trim();
  }

  /** Waits until the shell has printed `text`. */
  async printed(text: string): Promise<void> {
    await until(text, () => {
      assert.equal(this.#shell.exitCode, null, "a command has failed");
      return this.#output.includes(text);
    }).catch((cause: unknown) => {
      throw new Error(`the terminal shows:\n${this.#output}`, { cause });
    });
  }

  #kill(): void {
    try {
      process.kill(-this.#shell.pid!, "SIGKILL");
    } catch {
      // The shell and all its background jobs have ended already.
    }
  }
}
