/**
 * A read-only HTTP client for a real Consul agent, used by `patina register --from-consul` and `patina consul compare`.
 * It takes its address, token and TLS settings from Consul's usual environment variables, such as `CONSUL_HTTP_ADDR`.
 */
import { once } from "node:events";
import { readdirSync, statSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { Agent, request as requestSecurely } from "node:https";
import type { Socket } from "node:net";
import { join } from "node:path";
import { assertShallow } from "@patina/api/client";
import { AppError, messageOf } from "@patina/base";
import { hostCertificates, interfaceAddresses, isLoopback, readTextFile } from "@patina/system";
import { z } from "zod";

type Environment = Readonly<Record<string, string | undefined>>;

const USUAL_ADDRESS = "127.0.0.1:8500";
/** After this time, Consul counts as down. */
const ANSWER_WITHIN_MS = 5000;
/** A longer answer fails the request. */
const ANSWER_CHARS_MAX = 64 << 20;
/** The most values in all arrays and objects of one response. An instance with two checks has about a hundred. */
const ANSWER_VALUES_MAX = 2_500_000;
/** How much of Consul's response an error message quotes. */
const REASON_CHARS_MAX = 200;
const HINT = "Check CONSUL_HTTP_ADDR, and for TLS CONSUL_HTTP_SSL and CONSUL_CACERT.";
const FILE_HINT = "Correct the variable CONSUL_* that names it.";
export const TOKEN_HINT = "Set CONSUL_HTTP_TOKEN or CONSUL_HTTP_TOKEN_FILE to a token that may read all services.";

/** A name that no real service has. A token may read it only if an ACL rule covers all names. */
export const ANY_NAME = "~any";

/** The HTTP statuses with which Consul reports a service as passing, warning and critical. */
export const HEALTH_STATUSES = [200, 429, 503];

/**
 * Whether a name can be used in a request path. Consul normalises paths, even encoded ones, and rejects unprintable
 * characters, so ids such as `http://a` or `..` cannot.
 */
export function fitsPath(name: string): boolean {
  // The pattern matches an empty, `.` or `..` segment, and any control or separator character other than a space.
  return !/(^|\/)(\/|\.\.?(\/|$))|(?! )[\p{C}\p{Z}]/u.test(name);
}

/**
 * Returns the path for a service's health. If the token may not read the service, this route returns 403, whereas lists
 * just omit it.
 */
export function healthOfName(name: string): string {
  return `/v1/agent/health/service/name/${encodeURIComponent(name)}`;
}

export interface Reply {
  readonly status: number;
  readonly body: string;
  /** Whether Consul says that its ACLs have hidden some results. Older versions never say so. */
  readonly isFiltered: boolean;
  /** Consul's IP address, or undefined if that address belongs to this host. */
  readonly remoteIp: string | undefined;
}

export class ConsulApi {
  readonly #env: Environment;
  readonly #address: string;
  readonly #place: { readonly url: string; readonly socketPath?: string };
  /** The HTTPS connection pool, with the contents of the certificate files from which it was created. */
  #httpsPool: { readonly settings: string; readonly agent: Agent } | undefined;

  /** Throws `config-invalid` if `CONSUL_HTTP_ADDR` is malformed. */
  constructor(env: Environment) {
    const address = env["CONSUL_HTTP_ADDR"] || USUAL_ADDRESS;
    this.#address = address;
    const scheme = /^(https?):\/\//.exec(address)?.[1];
    const isSecure = scheme === undefined ? /^(1|t|true)$/i.test(env["CONSUL_HTTP_SSL"] ?? "") : scheme === "https";
    const socketPath = /^unix:\/\/(.+)/.exec(address)?.[1];
    const host = socketPath === undefined ? address.replace(/^https?:\/\//, "").replace(/\/$/, "") : "localhost";
    // An address with only a port, such as `:8500`, means loopback.
    const url = `http${isSecure ? "s" : ""}://${/^:\d/.test(host) ? "127.0.0.1" : ""}${host}`;
    if (!URL.canParse(url) || /@|:\/\//.test(host))
      throw new AppError("config-invalid", "CONSUL_HTTP_ADDR is not a valid address", {
        hint: "Write HOST:PORT, https://HOST:PORT or unix:///PATH, without a password.",
      });
    this.#env = env;
    this.#place = { url, ...(socketPath !== undefined && { socketPath }) };
  }

  /** Throws `consul-unreachable`, `consul-refused` and `config-invalid`. */
  async read<T>(path: string, shape: z.ZodType<T>): Promise<T> {
    return this.documentIn(await this.ask(path), shape);
  }

  /** Whether the token may read this service. Throws like `ask`. */
  async mayRead(service: string): Promise<boolean> {
    return (await this.ask(healthOfName(service))).status !== 403;
  }

  /**
   * Sends a GET request, or a POST request if there is a `question` for its body. It returns a response of any status,
   * and otherwise throws like `read`.
   */
  async ask(path: string, question?: object): Promise<Reply> {
    const { url, socketPath } = this.#place;
    const agent = url.startsWith("https:") ? this.#agent() : undefined;
    const options = { socketPath, agent, headers: this.#headers(), signal: AbortSignal.timeout(ANSWER_WITHIN_MS) };
    try {
      const sent = (agent === undefined ? request : requestSecurely)(url + path, {
        ...options,
        method: question ? "POST" : "GET",
      });
      sent.on("error", () => undefined).end(JSON.stringify(question));
      const [response] = (await once(sent, "response")) as [IncomingMessage];
      const isFiltered = response.headers["x-consul-results-filtered-by-acls"] === "true";
      const remoteIp = remoteIpOf(response.socket);
      let body = "";
      for await (const piece of response.setEncoding("utf8"))
        if ((body += String(piece)).length > ANSWER_CHARS_MAX) throw new Error("its answer is too long");
      return { status: response.statusCode ?? 0, body, isFiltered, remoteIp };
    } catch (thrown) {
      // A host with several addresses gives one error for each.
      const first: unknown = thrown instanceof AggregateError ? thrown.errors[0] : thrown;
      throw this.#unreachable(options.signal.aborted ? `no answer within ${ANSWER_WITHIN_MS} ms` : messageOf(first));
    }
  }

  /** Parses and validates a response's JSON. `statuses` lists the acceptable HTTP statuses. Throws like `read`. */
  documentIn<T>({ status, body }: Reply, shape: z.ZodType<T>, statuses: readonly number[] = [200]): T {
    const statusAndBody = `status ${status}: ${body.trim().slice(0, REASON_CHARS_MAX)}`;
    if (status === 401 || status === 403)
      throw new AppError("consul-refused", `Consul refuses the token: ${statusAndBody}`, { hint: TOKEN_HINT });
    if (!statuses.includes(status)) throw this.#unreachable(statusAndBody);
    try {
      assertShallow(body, undefined, ANSWER_VALUES_MAX);
      const document: unknown = JSON.parse(body);
      // Unlike `parse`, `validate` does not collect an error for each wrong value.
      if (z.validate(shape, document)) return shape.parse(document);
    } catch (thrown) {
      // `assertShallow` throws an `AppError` for a response that is too big to parse. Invalid JSON falls through.
      if (thrown instanceof AppError) throw this.#unreachable(thrown.message);
    }
    throw this.#unreachable("its answer is not Consul's");
  }

  #unreachable(why: string): AppError {
    return new AppError("consul-unreachable", `cannot read Consul at ${this.#address}: ${why}`, { hint: HINT });
  }

  /**
   * The token file is read for each request, because programs such as Vault's agent replace it. As in Consul's
   * commands, it takes precedence over `CONSUL_HTTP_TOKEN`.
   */
  #headers(): Record<string, string> {
    const { CONSUL_HTTP_TOKEN: given = "", CONSUL_HTTP_AUTH: auth } = this.#env;
    const token = this.#file("CONSUL_HTTP_TOKEN_FILE")?.trim() || given.trim();
    return {
      ...(token && { "x-consul-token": token }),
      ...(auth && { authorization: `Basic ${Buffer.from(auth.includes(":") ? auth : `${auth}:`).toString("base64")}` }),
    };
  }

  /** Returns the HTTPS connection pool, which is reused until the certificate files change. */
  #agent(): Agent {
    const { CONSUL_CAPATH: dir, CONSUL_TLS_SERVER_NAME: servername, CONSUL_HTTP_SSL_VERIFY: verify = "" } = this.#env;
    const ca = this.#file("CONSUL_CACERT") ?? (dir ? textsBelow(dir) : undefined);
    const files = { ca, cert: this.#file("CONSUL_CLIENT_CERT"), key: this.#file("CONSUL_CLIENT_KEY") };
    const settings = JSON.stringify(files);
    if (this.#httpsPool?.settings === settings) return this.#httpsPool.agent;
    this.#httpsPool?.agent.destroy();
    const agent = new Agent({
      ...files,
      ca: ca ?? hostCertificates(),
      allowPartialTrustChain: true, // Go trusts every certificate in the file, even without its root.
      ...(servername && { servername }),
      rejectUnauthorized: !/^(0|f|false)$/i.test(verify),
      keepAlive: true,
    });
    this.#httpsPool = { settings, agent };
    return agent;
  }

  /** Reads the file that an environment variable names. Returns undefined if the variable is unset or empty. */
  #file(variable: string): string | undefined {
    const path = this.#env[variable];
    return path ? textOf(path) : undefined;
  }
}

function remoteIpOf({ remoteAddress: ip, localAddress }: Socket): string | undefined {
  if (ip === undefined) return undefined;
  const isLocal = ip === localAddress || isLoopback(ip) || interfaceAddresses().includes(ip);
  return isLocal ? undefined : ip;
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
