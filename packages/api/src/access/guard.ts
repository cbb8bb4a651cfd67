/**
 * Decides whether a request may use the agent's API. Listeners call `Guard.admit` before a route runs, which does this:
 *
 * 1. It rejects requests from web pages of other sites.
 * 2. It identifies the caller by its token, signed header or certificate.
 * 3. It checks that the caller has the permission (`right`) which the route needs.
 * 4. It returns an `AdmittedRequest`, which tells the route who is calling for as long as the request runs.
 *
 * The setting `api.access` selects the mode of step 3. Suppose that a caller with a `read` token sends a write.
 * `enforce` rejects the write, and `open` admits it. `report` admits it too, but lists the caller as _unfit_, so that
 * an operator can fix such callers before switching to `enforce`.
 */
import { type AppError, ERRORS, type Now } from "@patina/base";
import { ANONYMOUS, Identifier } from "./identify.ts";
import { FailureLimiter, UnfitCallers } from "./refusals.ts";
import { type AdmittedRequest, createAdmittedRequest } from "./lease.ts";
import { claimSlot } from "./socket-slots.ts";
import { type Caller, mayCall, type Need } from "../rights.ts";
import { listenerFullError, permissionError, rateLimitError } from "./access-errors.ts";
import { type ApiRequest, IPV4_MAPPED_PREFIX, type RequestedAccess } from "./api-request.ts";
import { type AuditEntry, auditEntry } from "./audit-entry.ts";
import { CredentialWatcher } from "./credential-watcher.ts";
import { HostCheck } from "./host-check.ts";
import type { Identified, IdentifierOptions } from "./credential-rules.ts";

export const ACCESS_MODES = ["open", "report", "enforce"] as const;
export type AccessMode = (typeof ACCESS_MODES)[number];

export interface GuardOptions extends IdentifierOptions {
  readonly mode: AccessMode;
  /** This agent's names, besides its addresses. */
  readonly names: ReadonlySet<string>;
  readonly now: () => Now;
  /**
   * Returns an error once this agent's own host is revoked. A revoked agent no longer learns of changes or of revoked
   * credentials, so the guard then admits only `/readyz`.
   */
  readonly shutOut?: () => AppError | undefined;
  readonly onRefused: (code: string) => void;
  readonly onUnfit: (caller: { readonly from: string; readonly problem: string }) => void;
  /** Receives each line of the audit log. */
  readonly onOperated: (entry: AuditEntry) => void;
}

/** `discover` only allows looking up apps. */
const LOOKUP_PERMISSION: Need = { right: "discover" };

export class Guard {
  readonly #options: GuardOptions;
  readonly #identifier: Identifier;
  readonly #hostCheck: HostCheck;
  readonly #failures = new FailureLimiter();
  readonly #credentialWatcher: CredentialWatcher;
  readonly unfit = new UnfitCallers();

  constructor(options: GuardOptions) {
    this.#options = options;
    this.#identifier = new Identifier(options);
    this.#hostCheck = new HostCheck(options);
    this.#credentialWatcher = new CredentialWatcher({
      isAgentRevoked: () => options.shutOut?.() !== undefined,
      onRequestClosed: () => options.onRefused("credential-ended"),
    });
  }

  get isEnforced(): boolean {
    return this.#options.mode === "enforce";
  }

  /**
   * Admits a request, or throws:
   *
   * - `origin-refused`, or `agent-unreachable` if this agent is revoked, in every mode.
   * - `credential-missing`, `credential-refused` or `right-missing`, under `enforce`.
   * - `too-many`, after many rejections of one address, or if no connection slot is free.
   */
  async admit(request: ApiRequest, access: RequestedAccess): Promise<AdmittedRequest> {
    const { mode } = this.#options;
    if (access.route !== "GET /readyz") this.throwIfAgentRevoked();
    // A browser must always use a known host name or an IP address. Other clients must do so only under `enforce`.
    const whoNeedsKnownHost = mode === "enforce" ? "all-clients" : "browsers-only";
    const originRefusal = this.#hostCheck.refusal(request, whoNeedsKnownHost);
    if (originRefusal !== undefined) throw this.#recordRejection(originRefusal, request, ANONYMOUS, access);

    const isThisAgent = (host: string): boolean => this.#hostCheck.isThisAgent(host, request);
    const identified = await this.#identifier.identify({ ...request, isThisAgent });
    const caller = effectiveCaller(identified, request);
    if (mode === "open") return this.#accept(request, caller, access);

    // `report` must list every caller that `enforce` would reject, so repeat the host check as `enforce` makes it.
    const unknownHostRefusal = mode === "report" ? this.#hostCheck.refusal(request, "all-clients") : undefined;
    const refusal = unknownHostRefusal ?? permissionError(identified, caller, access);
    if (refusal === undefined) return this.#accept(request, caller, access);
    if (mode === "enforce") throw this.#recordRejection(refusal, request, caller, access);
    this.#listAsUnfit(request, caller, access, refusal);
    return this.#accept(request, caller, access);
  }

  /** The error's code is `agent-unreachable`. */
  throwIfAgentRevoked(): void {
    const revokedError = this.#options.shutOut?.();
    if (revokedError !== undefined) throw revokedError;
  }

  /**
   * Returns true if a fast, synchronous check shows that the request may look up every app. The connection then gets a
   * slot, as in `admit`. False is not a rejection: the listener must then call `admit` for the full check.
   */
  tryAdmitLookup(request: ApiRequest): boolean {
    const { origin, socket, from } = request;
    const isFromWebPage = origin !== undefined;
    if (isFromWebPage) return false;
    const isAgentRevoked = this.#options.shutOut?.() !== undefined;
    if (isAgentRevoked) return false;
    const isOpen = this.#options.mode === "open";
    // This is the same check of the host name as in `admit`, but it builds no error.
    if (this.#hostCheck.problem(request, isOpen ? "browsers-only" : "all-clients") !== undefined) return false;
    // In `open` mode, everybody may look up apps, so the credential is not examined.
    const caller = isOpen ? ANONYMOUS : this.#callerWhoMayLookUp(request);
    if (caller === undefined) return false;
    return socket === undefined || claimSlot(socket, quotaKey(caller, from));
  }

  /** Writes the audit line of a request that needed `operate`, the administrator's permission. */
  audit(request: ApiRequest, caller: Caller, status: number, detail?: string): void {
    this.#options.onOperated(auditEntry(request, caller, status, detail));
  }

  /** Returns the caller if it can be identified synchronously and may look up every app, and otherwise undefined. */
  #callerWhoMayLookUp(request: ApiRequest): Caller | undefined {
    const { authorization, certificate } = request;
    const isThisAgent = (host: string): boolean => this.#hostCheck.isThisAgent(host, request);
    const identified = this.#identifier.identifySync({ authorization, certificate, isThisAgent });
    if (identified === undefined) return undefined;
    const caller = effectiveCaller(identified, request);
    return mayCall(caller, LOOKUP_PERMISSION) ? caller : undefined;
  }

  /**
   * Creates the `AdmittedRequest`, normally after claiming one of the listener's limited connection slots. Throws
   * `too-many` if no slot is free.
   */
  #accept(request: ApiRequest, identifiedCaller: Caller, access: RequestedAccess): AdmittedRequest {
    const { socket, held: response, from, operation } = request;
    // Permissions apply under `enforce`, and also at a listener that requires credentials in every mode (`isStrict`).
    // Such a listener rejects unauthorised callers itself, by checking the returned `caller`.
    const permissionsApply = this.isEnforced || access.isStrict === true;
    // Where permissions do not apply, ignore a token's restriction to certain apps.
    const caller = permissionsApply ? identifiedCaller : { ...identifiedCaller, apps: undefined };
    const share = quotaKey(caller, from);

    // A stranger has neither a credential (`name`) nor a permission (`level`), but may still call public routes. Where
    // permissions apply, a stranger is served without a slot, because anybody could otherwise use up the slots.
    const isStranger = caller.name === undefined && caller.level === undefined;
    const reservesSlot = !permissionsApply || !isStranger;
    if (reservesSlot && socket !== undefined) {
      const hasSlot = claimSlot(socket, share);
      if (!hasSlot) throw listenerFullError();
    }

    // A response may stream for hours, so the watcher closes the response if this agent is revoked meanwhile. Where
    // permissions apply, the watcher also does so if the caller's credential expires or is revoked.
    if (access.right !== "public" && response !== undefined) {
      const recheckCredential = permissionsApply ? caller.whyEnded : undefined;
      this.#credentialWatcher.watch(response, socket, recheckCredential);
    }

    // Where permissions apply, only this cluster's agents and administrators may read secrets.
    const isPrivileged = caller.isMember || caller.level === "operate";
    const mayReadSecrets = !permissionsApply || isPrivileged;
    return createAdmittedRequest(response, {
      caller,
      share,
      mayReadSecrets,
      from: from?.replace(IPV4_MAPPED_PREFIX, ""),
      operation,
    });
  }

  #listAsUnfit(request: ApiRequest, caller: Caller, access: RequestedAccess, refusal: AppError): void {
    const { right, route } = access;
    const from = request.from?.replace(IPV4_MAPPED_PREFIX, "") ?? "this host";
    const { wallMs } = this.#options.now();
    const isNew = this.unfit.note({ from, name: caller.name, right, problem: refusal.message, route, lastMs: wallMs });
    if (isNew) this.#options.onUnfit({ from, problem: refusal.message });
  }

  /**
   * Counts a rejection, and returns the error to throw. If the request needed `operate`, also writes an audit line,
   * unless the address is already rate-limited.
   */
  #recordRejection(refusal: AppError, request: ApiRequest, caller: Caller, { right }: Need): AppError {
    const { now, onRefused } = this.#options;
    const waitMs = this.#failures.recordFailure(request.from ?? "this host", now().monotonicMs);
    const isRateLimited = waitMs !== undefined;
    const error = isRateLimited ? rateLimitError(waitMs) : refusal;
    onRefused(error.code);
    if (right === "operate" && !isRateLimited) this.audit(request, caller, ERRORS[error.code].http);
    return error;
  }
}

/** The key under which a caller's use of shared limits is counted: its credential's id, or else its address. */
function quotaKey({ ids }: Caller, from: string | undefined): string {
  return ids?.[0] ?? from ?? "this host";
}

/**
 * Returns the caller whose permission is checked. A request without a credential gets the permission that the listener
 * gives to anonymous callers. A request with an invalid credential gets no permission.
 */
function effectiveCaller(identified: Identified, { anonymous }: ApiRequest): Caller {
  if ("refused" in identified) return ANONYMOUS;
  return identified.name === undefined ? { ...ANONYMOUS, level: anonymous } : identified;
}
