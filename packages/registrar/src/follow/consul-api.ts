/** Reads from a real Consul, which it finds by Consul's usual variables. No request changes anything there. */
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
/** Of all lists and objects in an answer together. An instance with two checks has about a hundred. */
const ANSWER_VALUES_MAX = 2_500_000;
/** Of Consul's own words in an error. */
const REASON_CHARS_MAX = 200;
const HINT = "Check CONSUL_HTTP_ADDR, and for TLS CONSUL_HTTP_SSL and CONSUL_CACERT.";
const FILE_HINT = "Correct the variable CONSUL_* that names it.";
export const TOKEN_HINT = "Set CONSUL_HTTP_TOKEN or CONSUL_HTTP_TOKEN_FILE to a token that may read all services.";

/** Only an ACL rule for all names covers this one. */
export const ANY_NAME = "~any";

/** Consul gives a service's health with these: passing, warning and critical. */
export const HEALTH_STATUSES = [200, 429, 503];

/** Consul tidies a path before it reads it, even an encoded one, and refuses unprintable characters. So no path can name the id `http://a` or `..`. */
export function fitsPath(name: string): boolean {
  return !/(^|\/)(\/|\.\.?(\/|$))|(?! )[\p{C}\p{Z}]/u.test(name);
}

/** Unlike any list, this path gets status 403 for a token that may not read the name. */
export function healthOfName(name: string): string {
  return `/v1/agent/health/service/name/${encodeURIComponent(name)}`;
}

export interface Reply {
  readonly status: number;
  readonly body: string;
  /** Consul says that its ACLs have hidden some results. Older versions never say so. */
  readonly isFiltered: boolean;
  /** Consul's address, unless it belongs to this host. */
  readonly remoteIp: string | undefined;
}

export class ConsulApi {
  readonly #env: Environment;
  readonly #address: string;
  readonly #place: { readonly url: string; readonly socketPath?: string };
  #secure: { readonly settings: string; readonly agent: Agent } | undefined;

  /** Throws `config-invalid`. */
  constructor(env: Environment) {
    const address = (this.#address = env["CONSUL_HTTP_ADDR"] || USUAL_ADDRESS);
    const scheme = /^(https?):\/\//.exec(address)?.[1];
    const isSecure = scheme === undefined ? /^(1|t|true)$/i.test(env["CONSUL_HTTP_SSL"] ?? "") : scheme === "https";
    const socketPath = /^unix:\/\/(.+)/.exec(address)?.[1];
    const host = socketPath === undefined ? address.replace(/^https?:\/\//, "").replace(/\/$/, "") : "localhost";
    const url = `http${isSecure ? "s" : ""}://${/^:\d/.test(host) ? "127.0.0.1" : ""}${host}`;
    if (!URL.canParse(url) || /@|:\/\//.test(host))
      throw new AppError("config-invalid", "CONSUL_HTTP_ADDR is no address", {
        hint: "Write HOST:PORT, https://HOST:PORT or unix:///PATH, without a password.",
      });
    this.#env = env;
    this.#place = { url, ...(socketPath !== undefined && { socketPath }) };
  }

  /** Throws `consul-unreachable`, `consul-refused` and `config-invalid`. */
  async read<T>(path: string, shape: z.ZodType<T>): Promise<T> {
    return this.documentIn(await this.ask(path), shape);
  }

  /** Throws like `read`. */
  async mayRead(service: string): Promise<boolean> {
    return (await this.ask(healthOfName(service))).status !== 403;
  }

  /** A `question` is sent as the body of a POST request. Throws like `read`, but for no status. */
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
      const first: unknown = thrown instanceof AggregateError ? thrown.errors[0] : thrown;
      throw this.#unreachable(options.signal.aborted ? `no answer within ${ANSWER_WITHIN_MS} ms` : messageOf(first));
    }
  }

  /** `statuses` are those with a document. Throws like `read`. */
  documentIn<T>({ status, body }: Reply, shape: z.ZodType<T>, statuses: readonly number[] = [200]): T {
    const said = `status ${status}: ${body.trim().slice(0, REASON_CHARS_MAX)}`;
    if (status === 401 || status === 403)
      throw new AppError("consul-refused", `Consul refuses the token: ${said}`, { hint: TOKEN_HINT });
    if (!statuses.includes(status)) throw this.#unreachable(said);
    try {
      assertShallow(body, undefined, ANSWER_VALUES_MAX);
      const document: unknown = JSON.parse(body);
      // Unlike `parse`, `validate` does not collect an error for each wrong value.
      if (z.validate(shape, document)) return shape.parse(document);
    } catch (thrown) {
      if (thrown instanceof AppError) throw this.#unreachable(thrown.message);
    }
    throw this.#unreachable("its answer is not Consul's");
  }

  #unreachable(why: string): AppError {
    return new AppError("consul-unreachable", `cannot read Consul at ${this.#address}: ${why}`, { hint: HINT });
  }

  /** Files are read for each request, since tools such as Vault's agent replace them. As in Consul's commands, the file wins. */
  #headers(): Record<string, string> {
    const { CONSUL_HTTP_TOKEN: given = "", CONSUL_HTTP_AUTH: auth } = this.#env;
    const token = this.#file("CONSUL_HTTP_TOKEN_FILE")?.trim() || given.trim();
    return {
      ...(token && { "x-consul-token": token }),
      ...(auth && { authorization: `Basic ${Buffer.from(auth.includes(":") ? auth : `${auth}:`).toString("base64")}` }),
    };
  }

  /** Keeps its connection for as long as the certificates stay the same. */
  #agent(): Agent {
    const { CONSUL_CAPATH: dir, CONSUL_TLS_SERVER_NAME: servername, CONSUL_HTTP_SSL_VERIFY: verify = "" } = this.#env;
    const ca = this.#file("CONSUL_CACERT") ?? (dir ? textsBelow(dir) : undefined);
    const files = { ca, cert: this.#file("CONSUL_CLIENT_CERT"), key: this.#file("CONSUL_CLIENT_KEY") };
    const settings = JSON.stringify(files);
    if (this.#secure?.settings === settings) return this.#secure.agent;
    this.#secure?.agent.destroy();
    const agent = new Agent({
      ...files,
      ca: ca ?? hostCertificates(),
      allowPartialTrustChain: true, // Go trusts every certificate in the file, even without its root.
      ...(servername && { servername }),
      rejectUnauthorized: !/^(0|f|false)$/i.test(verify),
      keepAlive: true,
    });
    this.#secure = { settings, agent };
    return agent;
  }

  #file(variable: string): string | undefined {
    const path = this.#env[variable];
    return path ? textOf(path) : undefined;
  }
}

function remoteIpOf({ remoteAddress: ip, localAddress }: Socket): string | undefined {
  return ip === undefined || ip === localAddress || isLoopback(ip) || interfaceAddresses().includes(ip)
    ? undefined
    : ip;
}

function textOf(path: string): string {
  return readTextFile(path, { code: "config-invalid", hint: FILE_HINT });
}

/** Like Consul, it also reads the directories inside. */
function textsBelow(dir: string): string[] {
  try {
    const paths = readdirSync(dir, { recursive: true, encoding: "utf8" }).map((name) => join(dir, name));
    return paths.filter((path) => statSync(path).isFile()).map(textOf);
  } catch (cause) {
    throw new AppError("config-invalid", `CONSUL_CAPATH: ${messageOf(cause)}`, { cause, hint: FILE_HINT });
  }
}
