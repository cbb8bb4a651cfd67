/** Decides who may use a listener: the callers that the API admits, and callers with the listener's own token. */
import { timingSafeEqual } from "node:crypto";
import { type ApiRequest, type Asked, type Guard, hashOf, type Lease, type Level, mayCall } from "@patina/api";
import { AppError } from "@patina/base";
import { addressIn, isLoopback } from "@patina/system";
import type { DaemonConfig } from "../config/config.js";

export interface ListenerAccess {
  /** `host:port`, or the absolute path of a Unix socket. */
  readonly address: string;
  /** The right of callers without a credential. `anonymousRight` has the default. */
  readonly anonymous?: Level | "none" | undefined;
  /** `api.anonymous` applies on other hosts too, beyond loopback only for reading. The `[corrosion]` section was released so. */
  readonly inheritsAnywhere?: boolean;
  /** A fixed token with the right `write`, and its key in the configuration. Once it is set, every caller needs a credential. */
  readonly token?: { readonly key: string; readonly text: string | undefined };
}

interface AuthParts {
  readonly api: Pick<DaemonConfig["api"], "address" | "anonymous">;
  readonly guard: Guard;
  readonly onRefused: (code: string) => void;
}

/** A listener inherits `api.anonymous` only on the host of the API, since another network has other callers. */
export function anonymousRight(api: AuthParts["api"], listener: ListenerAccess): Level | "none" {
  if (listener.token?.text !== undefined) return "none";
  if (listener.anonymous !== undefined) return listener.anonymous;
  const [host, apiHost] = [listener, api].map(({ address }) => addressIn(address)?.host);
  // An API at `::` also serves all callers of `0.0.0.0`.
  const isSameHost = host === apiHost || (host === "0.0.0.0" && apiHost === "::");
  if (isSameHost) return api.anonymous;
  if (listener.inheritsAnywhere !== true || api.anonymous === "none") return "none";
  return isLocal(listener.address) ? api.anonymous : "read";
}

export class ListenerAuth {
  readonly anonymous: Level | undefined;
  readonly #parts: AuthParts;
  readonly #access: ListenerAccess;
  readonly #tokenHash: Buffer | undefined;

  constructor(parts: AuthParts, access: ListenerAccess) {
    this.#parts = parts;
    this.#access = access;
    const right = anonymousRight(parts.api, access);
    this.anonymous = right === "none" ? undefined : right;
    const token = access.token?.text;
    this.#tokenHash = token === undefined ? undefined : Buffer.from(hashOf(token));
  }

  get needsCredential(): boolean {
    return this.#tokenHash !== undefined || (this.#parts.guard.isEnforced && this.anonymous === undefined);
  }

  /** Set if the listener could have a token, and lets other hosts in without any. */
  get fault(): string | undefined {
    const { address, token } = this.#access;
    if (token === undefined || token.text !== undefined || isLocal(address) || this.#parts.guard.isEnforced)
      return undefined;
    return `every host that reaches ${address} can use it without a credential: set ${token.key} or api.access. See ops/guide/operate/security.md#other-listeners`;
  }

  /** Like the guard's. False leaves the request to `admit`, as does every request to a listener with a token of its own. */
  isReader(request: Omit<ApiRequest, "certificate">): boolean {
    return this.#tokenHash === undefined && this.#parts.guard.isReader(request);
  }

  /** Throws like the API's guard. */
  async admit(request: Omit<ApiRequest, "anonymous">, asked: Asked): Promise<Lease> {
    const { right } = asked;
    const shown = this.#hasToken(request.authorization)
      ? { authorization: undefined, anonymous: "write" as const }
      : { anonymous: this.anonymous };
    const isStrict = this.#tokenHash !== undefined;
    const lease = await this.#parts.guard.admit({ ...request, ...shown }, { ...asked, isStrict });
    const { level, name } = lease.caller;
    if (!isStrict || (level !== undefined && mayCall(lease.caller, asked))) return lease;
    const unknown = request.authorization === undefined ? "credential-missing" : "credential-refused";
    const code = name === undefined ? unknown : "right-missing";
    this.#parts.onRefused(code);
    throw new AppError(code, `this needs a token with the right ${right}`, {
      hint: `Send \`Authorization: Bearer TOKEN\` with ${this.#access.token?.key}, or with a token from \`patina token create --region REGION --right read\`.`,
    });
  }

  #hasToken(authorization = ""): boolean {
    if (this.#tokenHash === undefined) return false;
    const token = /^bearer +(\S+)$/i.exec(authorization)?.[1];
    return token !== undefined && timingSafeEqual(Buffer.from(hashOf(token)), this.#tokenHash);
  }
}

function isLocal(address: string): boolean {
  return address.startsWith("/") || isLoopback(addressIn(address)?.host ?? "");
}
