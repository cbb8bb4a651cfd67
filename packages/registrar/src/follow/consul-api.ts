/**
 * A read-only HTTP client for a real Consul agent, used by `patina register --from-consul` and `patina consul compare`.
 * It takes its address, token and TLS settings from Consul's usual environment variables, such as `CONSUL_HTTP_ADDR`.
 */
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { request as requestSecurely } from "node:https";
import type { Socket } from "node:net";
import { assertJsonWithinLimits } from "@patina/api/client";
import { AppError, messageOf } from "@patina/base";
import { interfaceAddresses, isLoopback } from "@patina/system";
import { z } from "zod";
import { ConsulSettings, type Environment } from "./consul-settings.ts";

/** After this time, Consul counts as down. */
const ANSWER_WITHIN_MS = 5000;
/** A longer answer fails the request. */
const ANSWER_CHARS_MAX = 64 << 20;
/** The most values in all arrays and objects of one response. An instance with two checks has about a hundred. */
const ANSWER_VALUES_MAX = 2_500_000;
/** How much of Consul's response an error message quotes. */
const REASON_CHARS_MAX = 200;
const HINT = "Check CONSUL_HTTP_ADDR, and for TLS CONSUL_HTTP_SSL and CONSUL_CACERT.";
export const TOKEN_HINT = "Set CONSUL_HTTP_TOKEN or CONSUL_HTTP_TOKEN_FILE to a token that may read all services.";

/** A name that no real service has. A token may read it only if an ACL rule covers all names. */
export const ANY_NAME = "~any";

/** The HTTP statuses with which Consul reports a service as passing, warning and critical. */
export const HEALTH_STATUSES = [200, 429, 503];

/**
 * Consul normalises paths, even encoded ones, and rejects unprintable characters. Ids such as `http://a` or `..` are
 * therefore unusable.
 */
export function isUsableInUrlPath(name: string): boolean {
  // The pattern matches an empty, `.` or `..` segment, and any control or separator character other than a space.
  return !/(^|\/)(\/|\.\.?(\/|$))|(?! )[\p{C}\p{Z}]/u.test(name);
}

/** If the token may not read the service, this route returns 403, whereas lists just omit the service. */
export function healthPathForName(name: string): string {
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
  readonly #settings: ConsulSettings;

  /** Throws `config-invalid` if `CONSUL_HTTP_ADDR` is malformed. */
  constructor(env: Environment) {
    this.#settings = new ConsulSettings(env);
  }

  /** Throws `consul-unreachable`, `consul-refused` and `config-invalid`. */
  async read<T>(path: string, shape: z.ZodType<T>): Promise<T> {
    return this.parseReplyOrThrow(await this.ask(path), shape);
  }

  /** Whether the token may read this service. Throws like `ask`. */
  async mayRead(service: string): Promise<boolean> {
    return (await this.ask(healthPathForName(service))).status !== 403;
  }

  /**
   * Sends a GET request, or a POST request if there is a `question` for its body. Returns the response, whatever its
   * status. Throws `consul-unreachable` if no complete response arrives, and `config-invalid` for unusable settings.
   */
  async ask(path: string, question?: object): Promise<Reply> {
    const { url, socketPath } = this.#settings;
    const isSecure = url.startsWith("https:");
    const agent = isSecure ? this.#settings.httpsAgent() : undefined;
    const headers = this.#settings.authHeaders();
    const options = { socketPath, agent, headers, signal: AbortSignal.timeout(ANSWER_WITHIN_MS) };
    try {
      const send = isSecure ? requestSecurely : request;
      const sent = send(url + path, { ...options, method: question ? "POST" : "GET" });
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
  parseReplyOrThrow<T>({ status, body }: Reply, shape: z.ZodType<T>, statuses: readonly number[] = [200]): T {
    const statusAndBody = `status ${status}: ${body.trim().slice(0, REASON_CHARS_MAX)}`;
    if (status === 401 || status === 403)
      throw new AppError("consul-refused", `Consul refuses the token: ${statusAndBody}`, { hint: TOKEN_HINT });
    if (!statuses.includes(status)) throw this.#unreachable(statusAndBody);
    try {
      assertJsonWithinLimits(body, undefined, ANSWER_VALUES_MAX);
      const document: unknown = JSON.parse(body);
      // Unlike `parse`, `validate` does not collect an error for each wrong value.
      if (z.validate(shape, document)) return shape.parse(document);
    } catch (thrown) {
      // An `AppError` means that the response is too big to parse. Invalid JSON falls through.
      if (thrown instanceof AppError) throw this.#unreachable(thrown.message);
    }
    throw this.#unreachable("its answer is not Consul's");
  }

  #unreachable(why: string): AppError {
    return new AppError("consul-unreachable", `cannot read Consul at ${this.#settings.address}: ${why}`, {
      hint: HINT,
    });
  }
}

function remoteIpOf({ remoteAddress: ip, localAddress }: Socket): string | undefined {
  if (ip === undefined) return undefined;
  const isLocal = ip === localAddress || isLoopback(ip) || interfaceAddresses().includes(ip);
  return isLocal ? undefined : ip;
}
