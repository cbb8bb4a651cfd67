/**
 * Authorises the requests of the HTTP API. The guard identifies each caller, and checks that it has the permission
 * (`right`) which the route needs. The setting `api.access` selects the mode: `open` admits everybody, `enforce`
 * rejects callers without the permission, and `report` admits those _unfit_ callers but lists them. Requests from web
 * pages of other sites are rejected in every mode.
 */
import type { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { AppError, ERRORS, type Now } from "@patina/base";
import { ANONYMOUS, type Identified, Identifier, type IdentifierOptions } from "./identify.js";
import { foreignProblem, isSafeName, nameIn } from "./origin.js";
import { FailureLimiter, UnfitCallers } from "./refusals.js";
import { type RequestHandle, type Lease, leaseOn, Leases } from "./lease.js";
import { noteCaller } from "./connection-slots.js";
import { type Caller, hasRight, type Level, mayCall, type Need } from "../rights.js";

export const ACCESS_MODES = ["open", "report", "enforce"] as const;
export type AccessMode = (typeof ACCESS_MODES)[number];

/** The prefix with which a listener for both IPv4 and IPv6 reports an IPv4 address. */
const MAPPED = /^::ffff:/;

export interface ApiRequest {
  readonly method: string;
  /** Path and query. */
  readonly url: string;
  readonly host: string | undefined;
  readonly origin: string | undefined;
  readonly userAgent: string | undefined;
  readonly authorization: string | undefined;
  readonly certificate: X509Certificate | undefined;
  /** The header that groups several requests into one entry of the event log. */
  readonly operation?: string | undefined;
  /** The client's IP address (`from`) and this agent's (`to`). Both are undefined for a Unix socket. */
  readonly from: string | undefined;
  readonly to: string | undefined;
  /** What callers without a credential may do at the listener that took the request. */
  readonly anonymous: Level | undefined;
  /** The connection on which the request arrived. */
  readonly socket?: Socket | undefined;
  /** The response or connection to destroy if the credential becomes invalid while the request is running. */
  readonly held?: RequestHandle | undefined;
}

/** The access that a request needs. */
export interface RequestedAccess extends Need {
  /** Method and route, for the list of unfit callers. */
  readonly route: string;
  /** Set if the listener requires credentials regardless of `api.access`. */
  readonly isStrict?: boolean;
}

/** What is logged about a request that needed the `operate` permission. */
export interface AuditEntry {
  readonly who: string;
  readonly from: string;
  readonly method: string;
  readonly path: string;
  readonly status: number;
  /** What the route adds, such as a new token's id. */
  readonly detail?: string;
}

export interface GuardOptions extends IdentifierOptions {
  readonly mode: AccessMode;
  /** This agent's names, besides its addresses. */
  readonly names: ReadonlySet<string>;
  readonly now: () => Now;
  /**
   * Returns an error once this agent's own host is revoked. Such an agent receives no further changes or revocations,
   * so it serves only `/readyz`.
   */
  readonly shutOut?: () => AppError | undefined;
  readonly onRefused: (code: string) => void;
  readonly onUnfit: (caller: { readonly from: string; readonly problem: string }) => void;
  readonly onOperated: (operated: AuditEntry) => void;
}

/** Longer paths are truncated in the audit log. */
const PATH_CHARS_MAX = 200;
const RESOLVING: Need = { right: "discover" };

const HINTS = {
  "credential-missing":
    "Send `Authorization: Bearer TOKEN`. `patina token create --region REGION --right read` makes tokens; the patina command reads PATINA_TOKEN.",
  "credential-refused":
    "Make a new token with `patina token create --region REGION --right read`, or renew the certificate. To accept members of another cluster, an agent needs that cluster's ca.crt in borders.authorities or api.authorities.",
  "right-missing": "Use a token or a certificate with this permission.",
} as const;

export class Guard {
  readonly #options: GuardOptions;
  readonly #identifier: Identifier;
  readonly #failures = new FailureLimiter();
  readonly #leases: Leases;
  readonly unfit = new UnfitCallers();

  constructor(options: GuardOptions) {
    this.#options = options;
    this.#identifier = new Identifier(options);
    this.#leases = new Leases(
      () => options.shutOut?.() !== undefined,
      () => options.onRefused("credential-ended"),
    );
  }

  get isEnforced(): boolean {
    return this.#options.mode === "enforce";
  }

  /**
   * Checks a request, and returns its lease, which identifies the caller for as long as the request runs. Throws
   * `origin-refused` in every mode. Under `enforce`, it also throws `credential-missing`, `credential-refused` or
   * `right-missing`. After many failures from one address, it throws `too-many`. Rejected requests that needed
   * `operate` are written to the audit log here.
   */
  async admit(request: ApiRequest, access: RequestedAccess): Promise<Lease> {
    const { mode } = this.#options;
    const { right, route } = access;
    const from = request.from?.replace(MAPPED, "") ?? "this host";
    if (route !== "GET /readyz") this.assertServes();
    const originRefusal = this.#foreignRefusal(request, mode === "enforce");
    if (originRefusal !== undefined) throw this.#refuse(originRefusal, request, ANONYMOUS, access);
    const isCalled = (host: string): boolean => this.#isCalled(host, request);
    const identified = await this.#identifier.identify({ ...request, isCalled });
    const caller = callerOf(identified, request);
    if (mode === "open") return this.#lease(request, caller, access);
    // Under `report`, a client that uses an unknown host name is admitted, but listed, because `enforce` would reject
    // it.
    const unknownHostRefusal = mode === "report" ? this.#foreignRefusal(request, true) : undefined;
    const refusal = unknownHostRefusal ?? refusalOf(identified, caller, access);
    if (refusal === undefined) return this.#lease(request, caller, access);
    if (mode === "enforce") throw this.#refuse(refusal, request, caller, access);
    const { wallMs } = this.#options.now();
    const isNew = this.unfit.note({ from, name: caller.name, right, problem: refusal.message, route, lastMs: wallMs });
    if (isNew) this.#options.onUnfit({ from, problem: refusal.message });
    return this.#lease(request, caller, access);
  }

  /** Throws `agent-unreachable` if this agent's host has been revoked. */
  assertServes(): void {
    const shutOut = this.#options.shutOut?.();
    if (shutOut !== undefined) throw shutOut;
  }

  /**
   * A fast, synchronous check for lookups, which returns true if the request may resolve any app. False is not a
   * rejection: the caller must then use `admit`, which does the full check and explains any error.
   */
  isReader(request: ApiRequest): boolean {
    const { host, origin, userAgent, authorization, certificate, socket, from } = request;
    const { mode } = this.#options;
    if (origin !== undefined || this.#options.shutOut?.() !== undefined) return false;
    const isStrict = mode !== "open";
    if (foreignProblem({ host, origin, userAgent }, (name) => this.#isOurs(name), isStrict) !== undefined) return false;
    const isCalled = (name: string): boolean => this.#isCalled(name, request);
    // In `open` mode, everybody may resolve apps, so a credential is not even examined.
    const identified = isStrict ? this.#identifier.identifySync({ authorization, certificate, isCalled }) : ANONYMOUS;
    if (identified === undefined) return false;
    const caller = callerOf(identified, request);
    if (isStrict && !mayCall(caller, RESOLVING)) return false;
    // `noteCaller` claims one of the listener's connection slots, and returns false if it gets none.
    return socket === undefined || noteCaller(socket, shareOf(caller, from));
  }

  /** Writes the audit line of a request that needed `operate`. A token that was sent in the path by mistake stays out of the log. */
  operated(request: ApiRequest, caller: Caller, status: number, detail?: string): void {
    const { method, url, from = "this host" } = request;
    const [fullPath = "/"] = url.split("?");
    const path = fullPath.replaceAll(/(patina_[0-9a-f]{16}_)[\w-]+/g, "$1…").slice(0, PATH_CHARS_MAX);
    const who = caller.name ?? "anonymous";
    this.#options.onOperated({ who, from, method, path, status, ...(detail === undefined ? {} : { detail }) });
  }

  /**
   * Creates the lease of an admitted request. It also claims a connection slot, and has the request closed if its
   * credential becomes invalid. Throws `too-many` if there is no slot.
   */
  #lease({ socket, held, from, operation }: ApiRequest, identifiedCaller: Caller, access: RequestedAccess): Lease {
    const isEnforcing = this.isEnforced || access.isStrict === true;
    // A token's restriction to certain apps applies only if access is enforced.
    const caller = isEnforcing ? identifiedCaller : { ...identifiedCaller, apps: undefined };
    const share = shareOf(caller, from);
    // A caller without any permission gets no connection slot. Otherwise anybody could take slots by calling a public
    // route.
    const mayTakeSlot = !isEnforcing || caller.name !== undefined || caller.level !== undefined;
    if (mayTakeSlot && socket !== undefined && !noteCaller(socket, share)) throw listenerFullError();
    if (access.right !== "public" && held !== undefined)
      this.#leases.watch(held, socket, isEnforcing ? caller.whyEnded : undefined);
    const mayReadSecrets = !isEnforcing || caller.isMember || caller.level === "operate";
    return leaseOn(held, { caller, share, mayReadSecrets, from: from?.replace(MAPPED, ""), operation });
  }

  /** Counts a rejection, and returns the error to throw. A rate-limited address gets no more lines in the audit log. */
  #refuse(refusal: AppError, request: ApiRequest, caller: Caller, { right }: Need): AppError {
    const { now, onRefused } = this.#options;
    const waitMs = this.#failures.count(request.from ?? "this host", now().monotonicMs);
    const error = waitMs === undefined ? refusal : tooMany(waitMs);
    onRefused(error.code);
    if (right === "operate" && waitMs === undefined) this.operated(request, caller, ERRORS[error.code].http);
    return error;
  }

  /**
   * Returns an error for a request from another site's page, or for an unknown host name. Without `isStrict`, the host
   * name is checked only for browsers.
   */
  #foreignRefusal(request: ApiRequest, isStrict: boolean): AppError | undefined {
    const problem = foreignProblem(request, (name) => this.#isOurs(name), isStrict);
    if (problem === undefined) return undefined;
    const hint = "If this name belongs to the agent, add it to api.hosts in its configuration.";
    return new AppError("origin-refused", `request refused: ${problem}`, { hint });
  }

  #isOurs(name: string): boolean {
    return isSafeName(name) || this.#options.names.has(name);
  }

  /**
   * Whether a signed header that names `host` was meant for this agent. This is stricter than `#isOurs`, which accepts
   * any IP address, because a header that was signed for another agent's address must not work here.
   */
  #isCalled(host: string, { to }: ApiRequest): boolean {
    const name = nameIn(host) ?? "";
    return name === to || name === to?.replace(MAPPED, "") || this.#options.names.has(name);
  }
}

/** The key under which a caller's use of shared limits is counted: its credential's id, or else its address. */
function shareOf({ ids }: Caller, from: string | undefined): string {
  return ids?.[0] ?? from ?? "this host";
}

/** A caller without a credential gets the listener's anonymous permission. One with a rejected credential gets none. */
function callerOf(identified: Identified, { anonymous }: ApiRequest): Caller {
  if ("refused" in identified) return ANONYMOUS;
  return identified.name === undefined ? { ...ANONYMOUS, level: anonymous } : identified;
}

/** Returns the error with which `enforce` rejects the request, or undefined if the caller may make it. */
function refusalOf(identified: Identified, caller: Caller, need: Need): AppError | undefined {
  const { right } = need;
  if (right === "public") return undefined;
  const details = { right };
  if ("refused" in identified) {
    return new AppError("credential-refused", `this request needs the ${right} permission, but ${identified.refused}`, {
      hint: HINTS["credential-refused"],
      details,
    });
  }
  if (mayCall(caller, need)) return undefined;
  if (caller.name === undefined) {
    return new AppError("credential-missing", `this request needs the ${right} permission, but has no credential`, {
      hint: HINTS["credential-missing"],
      details,
    });
  }
  return rightMissing(caller, need);
}

/** Explains why a known caller may not make the request. */
export function rightMissing(caller: Caller, need: Need): AppError {
  const { name, isGuest, apps = [] } = caller;
  const { right, app } = need;
  const details = { right };
  // If the caller has the permission, the cause must be its token's restriction to certain apps.
  if (hasRight(caller, need)) {
    const scopeOfRequest =
      app === undefined ? "this route is about all apps" : `this request is about ${app.slice(0, PATH_CHARS_MAX)}`;
    return new AppError("right-missing", `${name} is limited to ${apps.join(", ")}, and ${scopeOfRequest}`, {
      hint: "Use the routes of one app or of single rows, or a token without --apps.",
      details,
    });
  }
  const why = isGuest === true ? `and ${name} is a member of another cluster` : `which ${name} does not have`;
  return new AppError("right-missing", `this request needs the ${right} permission, ${why}`, {
    hint: HINTS["right-missing"],
    details,
  });
}

function listenerFullError(): AppError {
  return new AppError("too-many", "this listener is full, and this caller has its share of the connections", {
    hint: "Close some connections, or ask another agent.",
  });
}

function tooMany(waitMs: number): AppError {
  const seconds = Math.ceil(waitMs / 1000);
  return new AppError("too-many", `too many refused requests came from this address: wait ${seconds} s`, {
    hint: "Correct the credential first.",
    details: { retry_after: seconds },
  });
}
