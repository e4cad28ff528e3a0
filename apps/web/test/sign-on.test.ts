// Single sign-on against a real OpenID provider.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { Client } from "rove-client";
import { program } from "../../../client-lib/web/test/support/basics.ts";
import { BROWSERS, PASSWORD, Terminal, launch, startCluster } from "../../../client-lib/web/test/support/index.ts";
import { inspect } from "./looks.ts";
import { type Fault, TestProvider } from "./provider.ts";
import { steps } from "./steps.ts";
import { Tab, env as page } from "./tab.ts";

const BUTTON = "Continue with Acme";
const FOREIGN = "does not belong to a sign-on of this tab";

const FAULTS: [Fault, string][] = [
  [{ query: { state: "another" } }, FOREIGN],
  [{ query: { iss: "https://other.example" } }, FOREIGN],
  [{ claims: { nonce: "another" } }, "nonce of another log-in"],
  [{ claims: { iss: "https://other.example" } }, "from another provider"],
  [{ claims: { aud: "another" } }, "for another app"],
  [{ claims: { exp: 1 } }, "ID token has expired"],
  [{ claims: { name: "Forged" }, keepsSignature: true }, "not signed by a key"],
];

async function allow(tab: Tab, person: string): Promise<void> {
  await tab.fill({ Person: person });
  await tab.click("Allow");
}

async function logOut(tab: Tab): Promise<void> {
  await tab.click("Settings", "Log out");
  await tab.press("dialog button", "Log out");
  await tab.sees("Log in to Rove", "h1");
}

for (const name of BROWSERS.slice(0, 1)) {
  test(`${name}: users sign on, link, and prove who they are`, async (t) => {
    const step = steps(t);
    const provider = new TestProvider();
    const tables = await provider.listen(t);
    const env: Record<string, string> = {
      ...page,
      ROVE_OIDC_WEB_CLIENT_ID: "none",
      ROVE_OIDC_HANDLE: "app",
    };
    const starting = startCluster(t, { nodes: 1, tables, env });
    const [server, browser] = await Promise.all([starting.then(([node]) => node!), launch(t, name)]);
    const admin = (...words: string[]) =>
      promisify(execFile)(program("rove-server"), ["admin", ...words, "--config", join(server.dir, "rove.toml")]);
    /** Returns the report also if it has a fault, which a busy disk can cause. */
    const doctor = () =>
      new Promise<string>((resolve) => {
        const words = ["doctor", "--config", join(server.dir, "rove.toml")];
        execFile(program("rove-server"), words, { env: { ...process.env, ...env } }, (_, report) => resolve(report));
      });
    const tab = await Tab.open(browser, server.url);
    const look = async (screen: string) => process.env.SCREENSHOTS && inspect(tab, `sign-on-${screen}`);
    async function fails(text: string) {
      await tab.sees(text, "dialog [role=alert]");
      assert.equal(new URL(tab.page.url()).search, "");
      await tab.click("Cancel");
      await tab.sees("Log in to Rove", "h1");
    }
    async function restart(settings: Record<string, string>) {
      Object.assign(env, settings);
      await server.kill();
      await server.start();
    }

    await step("a provider that is down is named", async () => {
      await tab.click(BUTTON);
      await tab.wasTold("The provider cannot be reached");
      await look("entry");
    });
    provider.open(server.url);
    const terminal = await Terminal.signUp(server, "alice");
    const bob = await Client.signUp(server.address, "bob", PASSWORD);
    t.after(() => bob.close());
    const link = await (await bob.createGroup("Crew", [])).createLink();
    await tab.until("the provider", () => tab.page.evaluate(async () => (await fetch("/v1/sign-on/provider")).ok));

    await step("Back and a refusal return to the page", async () => {
      await tab.click(BUTTON);
      await tab.sees("Deny");
      await tab.page.evaluate(() => history.back());
      await tab.click(BUTTON, "Deny");
      await fails("has refused the sign-on: access_denied");
    });

    await step("the first sign-on links an account, and logs in all tabs", async () => {
      const other = await Tab.open(browser, server.url);
      await other.click(BUTTON);
      await other.sees("Deny");
      await tab.page.bringToFront();
      await tab.click(BUTTON);
      await allow(tab, "alice");
      await tab.sees("Your provider knows you as alice");
      assert.equal(provider.askedScope, "openid profile");
      await look("first");
      await tab.click("Create a new account", "Create account");
      await tab.sees("This username is taken", ".error");
      await look("taken");
      await tab.click("I already have an account");
      await tab.sees("Link your account", "h2");
      await tab.logIn("alice", "a wrong one");
      await tab.sees("password is wrong", ".error");
      await look("link");
      await tab.logIn("alice");
      await tab.wasTold("Your account is linked");
      await other.page.bringToFront();
      await allow(other, "alice");
      await other.wasTold("already logged in");
      await other.page.close();
    });

    await step("the settings and the terminal unlink and link", async () => {
      await tab.click("Settings", "Unlink single sign-on");
      await tab.submit("Unlink", { Password: PASSWORD });
      await tab.click("Link to Acme");
      await allow(tab, "alice");
      await tab.sees("Link your account", "h2");
      await tab.submit("Link account", { Password: PASSWORD });
      await tab.sees("Unlink single sign-on");
      await terminal.run("unlink-identity");
      await assert.rejects(Client.logInWithIdToken(server.address, provider.idToken), { code: "nameTaken" });
      writeFileSync(join(provider.dir, "token"), provider.idToken);
      await terminal.run("link-identity", "--id-token-file", join(provider.dir, "token"));
      await logOut(tab);
    });

    await step("another identity replaces the link only after a warning", async () => {
      const first = provider.idToken;
      await browser.deleteCookie(...(await browser.cookies()));
      await tab.click(BUTTON);
      await allow(tab, "twin");
      await tab.click("Link my account");
      await tab.sees("Link your account", "h2");
      await tab.logIn("alice");
      await tab.sees("Replace the linked identity?", "h2");
      await tab.click("Cancel");
      await (await Client.logInWithIdToken(server.address, first)).close();
      await logOut(tab);
    });

    await step("a replayed, expired or forged answer gives no session", async () => {
      const code = new URL(provider.answer).searchParams.get("code")!;
      await tab.page.goto(provider.answer);
      await fails(FOREIGN);
      for (const [fault, text] of [
        [{ query: { code } }, "invalid_grant: grant request is invalid"] as const,
        ...FAULTS,
      ]) {
        provider.fault = fault;
        await tab.click(BUTTON);
        // The provider still has a session, but after a logout it must ask.
        await allow(tab, "twin");
        await fails(text);
      }
      provider.fault = {};
    });

    await step("a missing client secret is named", async () => {
      await restart({ ROVE_OIDC_WEB_CLIENT_ID: "client_secret_basic" });
      await tab.click(BUTTON);
      await allow(tab, "twin");
      await tab.sees("not set up correctly");
      await fails("invalid_client: client authentication failed");
      assert.match(server.log, /client authentication failed; check oidc.web_client_id/);
      assert.match(await doctor(), /FAULT +sign_on .* invalid_client/);
      await restart({ ROVE_OIDC_WEB_SECRET_FILE: provider.secretFile, ROVE_OIDC_HANDLE: "claim" });
      assert.match(await doctor(), /ok +sign_on/);
    });

    await step("a new user keeps her invitation, and no code or token", async () => {
      await browser.deleteCookie(...(await browser.cookies()));
      await tab.page.goto(`${server.url}/j${new URL(link).hash}`);
      await tab.click(BUTTON);
      await allow(tab, "carol");
      await tab.click("Create a new account", "Create account");
      await tab.sees("Crew", "dialog *");
      await tab.submit("Join");
      await tab.sees("Crew", ".identity");
      const stored = await tab.page.evaluate(() => JSON.stringify([localStorage, sessionStorage]));
      assert.ok(!stored.includes(provider.idToken) && !stored.includes("verifier"));
      if (name !== "chromium") return;
      const { entries } = await (await tab.page.createCDPSession()).send("Page.getNavigationHistory");
      assert.deepEqual(
        entries.filter(({ url }) => /[?&]code=/.test(url)),
        [],
      );
    });

    await step("without a password, only her identity resets her keys", async () => {
      await tab.click("Settings", "Turn on encryption");
      await tab.press("dialog button", "Turn on");
      await tab.sees("Create a history code", "h2");
      await tab.click("Cancel");
      await tab.misses("Change password", "button");
      await tab.click("Reset keys", "I understand", "Reset keys", "Confirm my identity");
      await allow(tab, "alice");
      await tab.sees("belongs to another account: alice", ".error");
      await look("failed");
      await tab.click("Try again");
      await allow(tab, "carol");
      await tab.sees("has confirmed your identity");
      await look("confirmed");
      await tab.click("Reset keys");
      await tab.wasTold("Your account has new keys");
    });

    await step("a suspension refuses her, and a new log-in keeps her keys", async () => {
      const phone = await Client.logInWithIdToken(server.address, provider.idToken);
      await phone.revokeDevice((await phone.devices()).find((it) => !it.isThis)!.id).finally(() => phone.close());
      await tab.sees("keeps the messages of carol");
      await admin("account", "suspend", "carol");
      await tab.click(BUTTON);
      await allow(tab, "carol");
      await fails("This account is suspended");
      await admin("account", "restore", "carol");
      await tab.click(BUTTON);
      await allow(tab, "carol");
      await tab.click("Settings");
      await tab.element("[data-status=on]");
    });

    await step("she deletes her account", async () => {
      await tab.click("Delete account", "Confirm my identity");
      await allow(tab, "carol");
      await tab.sees("lost for good", "dialog .error");
      await tab.click("Delete account");
      await tab.sees("Your account will be erased");
    });

    await step("with closed sign-up, only a known identity gets in", async () => {
      provider.methods = ["client_secret_post"];
      provider.scopes = ["openid", "email", "name"];
      await restart({ ROVE_OIDC_WEB_CLIENT_ID: "client_secret_post", ROVE_OIDC_SIGN_UP: "false" });
      await browser.deleteCookie(...(await browser.cookies()));
      await tab.click(BUTTON);
      await allow(tab, "dave");
      await tab.sees("creates no accounts");
      assert.equal(provider.askedScope, "openid");
      await tab.misses("Create a new account", "button");
      await tab.click("Use another identity");
      await allow(tab, "alice");
      await tab.click("Settings");
      await tab.sees("@alice");
      assert.deepEqual(tab.problems, []);
    });
  });
}
