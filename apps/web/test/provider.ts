// The npm package `oidc-provider` on loopback, without CORS, and with ways to falsify its answers.

import { execFileSync } from "node:child_process";
import { generateKeyPairSync, sign } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import type { RequestListener } from "node:http";
import { createServer } from "node:https";
import { join } from "node:path";
import Provider, { type ClientAuthMethod, type KoaContextWithOIDC } from "oidc-provider";
import { type Scope, temporaryDirectory } from "../../../client-lib/web/test/support/basics.ts";
import { HOST, reservePort } from "../../../client-lib/web/test/support/ports.ts";

/** It has characters that a form must encode. */
const SECRET = "a+b %c:d~e&f";
/** Each client is named after its way to authenticate. */
const CLIENTS: ClientAuthMethod[] = ["none", "client_secret_basic", "client_secret_post"];
/** The package's own pages load fonts from the internet. */
const PAGE = `<form><label>Person <input name="person"></label><button>Allow</button><button name="deny">Deny</button></form>`;

export interface Fault {
  /** Replaces parameters of the redirect. */
  query?: Record<string, string>;
  /** Replaces claims of the ID token. */
  claims?: object;
  /** Leaves the signature of the true claims. */
  keepsSignature?: boolean;
}

export class TestProvider {
  fault: Fault = {};
  /** The methods in the discovery document. */
  methods = CLIENTS;
  /** The scopes in the discovery document, and those of the last authorization request. */
  scopes = ["openid", "profile"];
  askedScope = "";
  /** The last redirect to the page, and the last ID token. */
  answer = "";
  idToken = "";
  issuer = "";
  readonly dir = temporaryDirectory();
  readonly secretFile = join(this.dir, "secret");
  /** The origin of the token endpoint, which is not the issuer's. */
  #tokens = "";
  #listener: RequestListener = (_, response) => response.writeHead(503).end();
  readonly #key = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey;

  /** Answers with 503 until `open`. Returns the table for the server's configuration. */
  async listen(scope: Scope): Promise<string> {
    const words =
      "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -keyout key.pem -out cert.pem " +
      `-subj /CN=provider -addext subjectAltName=IP:${HOST} -addext basicConstraints=CA:FALSE`;
    execFileSync("openssl", words.split(" "), { cwd: this.dir, stdio: "ignore" });
    writeFileSync(this.secretFile, `${SECRET}\r\n`);
    const [key, cert] = ["key.pem", "cert.pem"].map((name) => readFileSync(join(this.dir, name)));
    const serve = async () => {
      const server = createServer({ key, cert }, (request, response) => this.#listener(request, response));
      const port = await reservePort();
      await once(server.listen(port, HOST), "listening");
      scope.after(() => server.close().closeAllConnections());
      return `https://${HOST}:${port}`;
    };
    [this.issuer, this.#tokens] = [await serve(), await serve()];
    const ids = JSON.stringify(CLIENTS);
    const handles = 'handle_domains = ["acme.example"]';
    return `[oidc]\nissuer = "${this.issuer}"\nclient_ids = ${ids}\nsign_up = true\n${handles}\nname = "Acme"\nca = '${this.dir}/cert.pem'`;
  }

  /** Begins to serve the page at this origin. */
  open(page: string): void {
    const provider = new Provider(this.issuer, {
      clients: CLIENTS.map((id) => ({
        client_id: id,
        client_secret: SECRET,
        token_endpoint_auth_method: id,
        redirect_uris: [`${page}/`],
      })),
      jwks: { keys: [this.#key.export({ format: "jwk" })] },
      cookies: { keys: [SECRET] },
      claims: { profile: ["preferred_username"] },
      conformIdTokenClaims: false,
      pkce: { required: () => true },
      features: { devInteractions: { enabled: false } },
      ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
      clientBasedCORS: () => false,
      renderError: (context, error) => void (context.body = error),
      findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, preferred_username: `${sub}@acme.example` }) }),
      loadExistingGrant: async ({ oidc }: KoaContextWithOIDC) => {
        const grant = new oidc.provider.Grant({ clientId: oidc.client!.clientId, accountId: oidc.session!.accountId });
        grant.addOIDCScope("openid profile");
        await grant.save();
        return grant;
      },
    });
    provider.use(async (context, next) => {
      const { path, query, req, res } = context;
      if (path === "/auth") this.askedScope = String(query.scope);
      if (path.startsWith("/interaction/")) {
        if (!("person" in query)) return void (context.body = PAGE);
        const result = "deny" in query ? { error: "access_denied" } : { login: { accountId: String(query.person) } };
        return context.redirect(await provider.interactionResult(req, res, result));
      }
      await next();
      const body = context.body as Record<string, unknown>;
      if (path.startsWith("/.well-known/")) {
        Object.assign(body, {
          token_endpoint: `${this.#tokens}/token`,
          token_endpoint_auth_methods_supported: this.methods,
          scopes_supported: this.scopes,
        });
      } else if (path === "/token" && typeof body.id_token === "string") {
        body.id_token = this.idToken = this.#falsify(body.id_token);
      } else if (context.response.get("location")?.startsWith(`${page}/`)) {
        const url = new URL(context.response.get("location"));
        for (const [name, value] of Object.entries(this.fault.query ?? {})) url.searchParams.set(name, value);
        context.set("location", (this.answer = url.href));
      }
    });
    const callback = provider.callback();
    this.#listener = (request, response) => void callback(request, response);
  }

  #falsify(token: string): string {
    if (!this.fault.claims) return token;
    const [header, body, signature] = token.split(".");
    const claims = { ...JSON.parse(Buffer.from(body!, "base64url").toString()), ...this.fault.claims };
    const message = `${header}.${Buffer.from(JSON.stringify(claims)).toString("base64url")}`;
    const signed = sign("sha256", Buffer.from(message), this.#key).toString("base64url");
    return `${message}.${this.fault.keepsSignature ? signature : signed}`;
  }
}
