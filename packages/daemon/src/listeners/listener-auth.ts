/**
 * Decides who may use one of an agent's listeners, such as the HTTP API or the PostgreSQL port. A permission, such as
 * `read` or `write`, is called a `right` or a `Level`. There are two cases:
 *
 * - Normally the API's `Guard` decides. It identifies each caller, but rejects callers only if the setting `api.access`
 *   is enforced. The listener just tells it which permission anonymous callers have.
 * - The operator has configured a fixed token for the listener. Every caller then needs that token or another
 *   credential, whatever `api.access` says.
 */
import { timingSafeEqual } from "node:crypto";
import {
  type ApiRequest,
  type RequestedAccess,
  type Guard,
  hashOf,
  type AdmittedRequest,
  type Level,
  mayCall,
} from "@patina/api";
import { AppError } from "@patina/base";
import { tryParseAddress, isLoopback } from "@patina/system";
import type { DaemonConfig } from "../config/config.ts";

export interface ListenerAccess {
  /** `host:port`, or the absolute path of a Unix socket. */
  readonly address: string;
  /** The permission of callers without a credential. If it is undefined, `anonymousRight` chooses the default. */
  readonly anonymous?: Level | "none" | undefined;
  /**
   * Whether the listener inherits `api.anonymous` even if it listens at another IP address than the API. If other hosts
   * can reach that address, it inherits at most `read`. The `[corrosion]` section sets this for backward compatibility.
   */
  readonly inheritsAnywhere?: boolean;
  /**
   * The setting for a fixed token, if this kind of listener has such a setting. `key` is the setting's name, and `text`
   * is the token, if the operator has set it. The token grants `write`, and shuts out anonymous callers.
   */
  readonly token?: { readonly key: string; readonly text: string | undefined };
}

interface AuthParts {
  readonly api: Pick<DaemonConfig["api"], "address" | "anonymous">;
  readonly guard: Guard;
  readonly onRefused: (code: string) => void;
}

/**
 * Returns the permission of a listener's anonymous callers. By default, a listener inherits `api.anonymous` only at the
 * API's own IP address, because another address may be reachable from a less trusted network.
 */
export function anonymousRight(api: AuthParts["api"], listener: ListenerAccess): Level | "none" {
  if (listener.token?.text !== undefined) return "none";
  if (listener.anonymous !== undefined) return listener.anonymous;
  const host = tryParseAddress(listener.address)?.host;
  const apiHost = tryParseAddress(api.address)?.host;
  // An API at `::` also serves all callers of `0.0.0.0`.
  const isSameHost = host === apiHost || (host === "0.0.0.0" && apiHost === "::");
  if (isSameHost) return api.anonymous;
  if (listener.inheritsAnywhere !== true) return "none";
  // Writes must not be offered to other hosts.
  const allowsWrites = api.anonymous === "write" || api.anonymous === "operate";
  return allowsWrites && !isLocal(listener.address) ? "read" : api.anonymous;
}

export class ListenerAuth {
  /** The permission of callers without a credential. Undefined if they have none. */
  readonly anonymous: Level | undefined;
  readonly #parts: AuthParts;
  readonly #access: ListenerAccess;
  readonly #fixedTokenHash: Buffer | undefined;

  constructor(parts: AuthParts, access: ListenerAccess) {
    this.#parts = parts;
    this.#access = access;
    const right = anonymousRight(parts.api, access);
    this.anonymous = right === "none" ? undefined : right;
    const token = access.token?.text;
    this.#fixedTokenHash = token === undefined ? undefined : Buffer.from(hashOf(token));
  }

  get needsCredentialToRead(): boolean {
    const mayAnybodyRead = this.anonymous !== undefined && this.anonymous !== "discover";
    return this.#fixedTokenHash !== undefined || (this.#parts.guard.isEnforced && !mayAnybodyRead);
  }

  /**
   * A health warning if other hosts can use the listener without a credential, although it could have a fixed token.
   */
  get fault(): string | undefined {
    const { address, token } = this.#access;
    if (token === undefined) return undefined; // This kind of listener has no setting for a token.
    const isProtected = token.text !== undefined || isLocal(address) || this.#parts.guard.isEnforced;
    if (isProtected) return undefined;
    return `every host that reaches ${address} can use it without a credential: set ${token.key} or api.access = "enforce". See ops/guide/operate/security.md#other-listeners`;
  }

  /**
   * Returns true if a quick, synchronous check shows that the request may read. False is no rejection: the caller must
   * then ask `admit`. With a fixed token, the result is always false.
   */
  isReader(request: ApiRequest): boolean {
    return this.#fixedTokenHash === undefined && this.#parts.guard.tryAdmitLookup(request);
  }

  /** Checks a request's credential and permission, and throws if it is rejected. The result names the caller. */
  async admit(request: Omit<ApiRequest, "anonymous">, requestedAccess: RequestedAccess): Promise<AdmittedRequest> {
    // The guard would not recognise the fixed token. A caller with that token is therefore presented to the guard as an
    // anonymous caller with the `write` permission.
    const hasFixedToken = this.#presentsFixedToken(request.authorization);
    const presented = hasFixedToken
      ? { authorization: undefined, anonymous: "write" as const }
      : { anonymous: this.anonymous };
    // A listener with a fixed token is "strict": it requires a credential even if `api.access` is not enforced.
    const isStrict = this.#fixedTokenHash !== undefined;
    const result = await this.#parts.guard.admit({ ...request, ...presented }, { ...requestedAccess, isStrict });
    if (!isStrict) return result;

    // If `api.access` is not enforced, the guard has admitted even a caller without the permission. Reject that caller.
    const { caller } = result;
    const hasAnyPermission = caller.level !== undefined;
    if (hasAnyPermission && mayCall(caller, requestedAccess)) {
      // The event log names a fixed token by its setting. A copy of `result` would create its lazy signal.
      return hasFixedToken ? Object.assign(result, { caller: { ...caller, name: this.#access.token?.key } }) : result;
    }
    const code = refusalCode(caller, request.authorization);
    this.#parts.onRefused(code);
    throw new AppError(code, `this request needs a token with the ${requestedAccess.right} permission`, {
      hint: `Send \`Authorization: Bearer TOKEN\` with ${this.#access.token?.key}, or with a token from \`patina token create --region REGION --right read\`.`,
    });
  }

  #presentsFixedToken(authorization = ""): boolean {
    if (this.#fixedTokenHash === undefined) return false;
    const token = /^bearer +(\S+)$/i.exec(authorization)?.[1];
    return token !== undefined && timingSafeEqual(Buffer.from(hashOf(token)), this.#fixedTokenHash);
  }
}

function refusalCode(caller: AdmittedRequest["caller"], authorization: string | undefined): AppError["code"] {
  const hasValidCredential = caller.name !== undefined;
  if (hasValidCredential) return "right-missing";
  return authorization === undefined ? "credential-missing" : "credential-refused";
}

function isLocal(address: string): boolean {
  return address.startsWith("/") || isLoopback(tryParseAddress(address)?.host ?? "");
}
