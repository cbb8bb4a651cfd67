/**
 * The permission rules of the HTTP API, which the access guard applies through `mayCall`. The code calls a permission a
 * `right`. Clients have one of four _levels_, each of which includes the earlier ones: `discover`, `read`, `write` and
 * `operate`. A token can also be limited to certain apps. Members of this cluster may read, and members of other
 * clusters (_guests_) may call only the routes that allow guests.
 */
import { matchesApp } from "@patina/base";
import { type Level, LEVELS, type RouteRight } from "@patina/contract";

export { type Level, LEVELS, type RouteRight } from "@patina/contract";

export interface Caller {
  /** The caller's name in logs. Undefined if it has no credential. */
  readonly name: string | undefined;
  readonly level: Level | undefined;
  /** A member of this agent's cluster. */
  readonly isMember: boolean;
  /** A member of another cluster. */
  readonly isGuest?: boolean;
  /** The cluster that the caller's certificate belongs to. For a member, `node` is its node id. */
  readonly cluster?: string;
  readonly node?: string | undefined;
  /** If set, the caller may see and change only the apps that match these patterns. */
  readonly apps?: readonly string[] | undefined;
  /**
   * The id of the caller's credential, followed by those of its issuers. Revoking any of them invalidates the
   * credential.
   */
  readonly ids?: readonly string[];
  /** Returns why the credential is no longer valid, or undefined while it is valid. */
  readonly whyEnded?: () => string | undefined;
}

/** The permission that one request needs. */
export interface Need {
  readonly right: RouteRight;
  /** Whether members of other clusters may make the request. */
  readonly isForGuests?: boolean;
  /** The app that the request is about, if it concerns only one. */
  readonly app?: string | undefined;
  /** The route checks each app that it touches against `Caller.apps`. */
  readonly checksApps?: boolean | undefined;
}

export function isLevel(text: string): text is Level {
  return (LEVELS as readonly string[]).includes(text);
}

export function mayCall(caller: Caller, need: Need): boolean {
  return need.right === "public" || (hasRight(caller, need) && staysInApps(caller, need));
}

export function hasRight({ level, isMember, isGuest }: Caller, { right, isForGuests }: Need): boolean {
  if (right === "public") return true;
  if (isGuest === true) return isForGuests === true;
  if (right === "member") return isMember;
  const effectiveLevel = isMember ? "read" : level;
  return effectiveLevel !== undefined && LEVELS.indexOf(effectiveLevel) >= LEVELS.indexOf(right);
}

function staysInApps({ apps }: Caller, { app, checksApps }: Need): boolean {
  return apps === undefined || checksApps === true || matchesApp(apps, app);
}

/**
 * Formats a token's permission and apps for storage, as in `read blog,shop`. Earlier releases do not understand such a
 * text, so they reject the token instead of ignoring its limit.
 */
export function scopeText(right: Level, apps: readonly string[] | undefined): string {
  return apps === undefined ? right : `${right} ${apps.join()}`;
}

export function parseScope(scope: string): { readonly right: string; readonly apps: readonly string[] | undefined } {
  const [right = "", apps] = scope.split(" ");
  return { right, apps: apps?.split(",") };
}
