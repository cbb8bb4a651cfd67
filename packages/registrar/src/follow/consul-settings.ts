/**
 * Reads the address, token and TLS settings for a real Consul agent from the environment variables that Consul's own
 * commands use, such as `CONSUL_HTTP_ADDR`. `ConsulApi` asks for them before each request, so a replaced token or
 * certificate file takes effect without a restart.
 */
import { readdirSync, statSync } from "node:fs";
import { Agent } from "node:https";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { hostCaCertificates, readTextFile } from "@patina/system";
import { tlsNameOptions } from "../tls-name.ts";

export type Environment = Readonly<Record<string, string | undefined>>;

const USUAL_ADDRESS = "127.0.0.1:8500";
const FILE_HINT = "Correct the variable CONSUL_* that names it.";

export class ConsulSettings {
  /** The address as the user wrote it, for error messages. */
  readonly address: string;
  readonly url: string;
  /** Set for an address such as `unix:///run/consul.sock`. */
  readonly socketPath: string | undefined;
  readonly #env: Environment;
  /** The HTTPS connection pool, with the contents of the certificate files from which it was created. */
  #httpsPool: { readonly settings: string; readonly agent: Agent } | undefined;

  /** Throws `config-invalid` if `CONSUL_HTTP_ADDR` is malformed. */
  constructor(env: Environment) {
    const address = env["CONSUL_HTTP_ADDR"] || USUAL_ADDRESS;
    this.address = address;
    const scheme = /^(https?):\/\//.exec(address)?.[1];
    const isSecure = scheme === undefined ? /^(1|t|true)$/i.test(env["CONSUL_HTTP_SSL"] ?? "") : scheme === "https";
    const socketPath = /^unix:\/\/(.+)/.exec(address)?.[1];
    const host = socketPath === undefined ? address.replace(/^https?:\/\//, "").replace(/\/$/, "") : "localhost";
    // An address with only a port, such as `:8500`, means loopback.
    const hostAndPort = /^:\d/.test(host) ? `127.0.0.1${host}` : host;
    const url = `${isSecure ? "https" : "http"}://${hostAndPort}`;
    if (!URL.canParse(url) || /@|:\/\//.test(host))
      throw new AppError("config-invalid", "CONSUL_HTTP_ADDR is not a valid address", {
        hint: "Write HOST:PORT, https://HOST:PORT or unix:///PATH, without a password.",
      });
    this.#env = env;
    this.url = url;
    this.socketPath = socketPath;
  }

  /**
   * The token file is read for each request, because programs such as Vault's agent replace it. As in Consul's
   * commands, it takes precedence over `CONSUL_HTTP_TOKEN`.
   */
  authHeaders(): Record<string, string> {
    const { CONSUL_HTTP_TOKEN: given = "", CONSUL_HTTP_AUTH: auth } = this.#env;
    const token = this.#readFileNamedBy("CONSUL_HTTP_TOKEN_FILE")?.trim() || given.trim();
    const headers: Record<string, string> = {};
    if (token) headers["x-consul-token"] = token;
    if (auth) {
      const userAndPassword = auth.includes(":") ? auth : `${auth}:`;
      headers["authorization"] = `Basic ${Buffer.from(userAndPassword).toString("base64")}`;
    }
    return headers;
  }

  /** Returns the HTTPS connection pool, which is reused until the certificate files change. */
  httpsAgent(): Agent {
    const { CONSUL_CAPATH: dir, CONSUL_TLS_SERVER_NAME: servername, CONSUL_HTTP_SSL_VERIFY: verify = "" } = this.#env;
    const ca = this.#readFileNamedBy("CONSUL_CACERT") ?? (dir ? textsBelow(dir) : undefined);
    const files = {
      ca,
      cert: this.#readFileNamedBy("CONSUL_CLIENT_CERT"),
      key: this.#readFileNamedBy("CONSUL_CLIENT_KEY"),
    };
    const settings = JSON.stringify(files);
    if (this.#httpsPool?.settings === settings) return this.#httpsPool.agent;
    this.#httpsPool?.agent.destroy();
    const agent = new Agent({
      ...files,
      ca: ca ?? hostCaCertificates(),
      allowPartialTrustChain: true, // Go trusts every certificate in the file, even without its root.
      ...(servername && tlsNameOptions(servername)),
      rejectUnauthorized: !/^(0|f|false)$/i.test(verify),
      keepAlive: true,
    });
    this.#httpsPool = { settings, agent };
    return agent;
  }

  /** Reads the file that an environment variable names. Returns undefined if the variable is unset or empty. */
  #readFileNamedBy(variable: string): string | undefined {
    const path = this.#env[variable];
    return path ? textOf(path) : undefined;
  }
}

function textOf(path: string): string {
  return readTextFile(path, { code: "config-invalid", hint: FILE_HINT });
}

/** Reads all files in a directory and, as Consul does, in its subdirectories. */
function textsBelow(dir: string): string[] {
  try {
    const paths = readdirSync(dir, { recursive: true, encoding: "utf8" }).map((name) => join(dir, name));
    return paths.filter((path) => statSync(path).isFile()).map(textOf);
  } catch (cause) {
    throw new AppError("config-invalid", `CONSUL_CAPATH: ${messageOf(cause)}`, { cause, hint: FILE_HINT });
  }
}
