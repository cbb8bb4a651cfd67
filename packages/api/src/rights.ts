/** What a caller of the HTTP API may do. */
import { matchesApp } from "@patina/base";
import { type Level, LEVELS, type RouteRight } from "@patina/contract";

export { type Level, LEVELS, type RouteRight } from "@patina/contract";

export interface Caller {
  /** For the log; undefined without a credential. */
  readonly name: string | undefined;
  readonly level: Level | undefined;
  /** A member of this agent's cluster. */
  readonly isMember: boolean;
  /** A member of another cluster. */
  readonly isGuest?: boolean;
  /** The cluster of its certificate, and a member's node. */
  readonly cluster?: string;
  readonly node?: string | undefined;
  /** Patterns of the only apps that it may see and change. */
  readonly apps?: readonly string[] | undefined;
  /** The id of its credential, then those of its issuers. The revocation of any of them ends it. */
  readonly ids?: readonly string[];
  /** Why the credential no longer holds; undefined while it does. */
  readonly whyEnded?: () => string | undefined;
}

/** What one request needs. */
export interface Need {
  readonly right: RouteRight;
  /** Members of other clusters may make it. */
  readonly isForGuests?: boolean;
  /** The only app that it concerns. */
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
  const had = isMember ? "read" : level;
  return had !== undefined && LEVELS.indexOf(had) >= LEVELS.indexOf(right);
}

function staysInApps({ apps }: Caller, { app, checksApps }: Need): boolean {
  return apps === undefined || checksApps === true || matchesApp(apps, app);
}

/** A token's right as it is stored. Earlier releases know no right with apps, and so refuse such a token. */
export function scopeText(right: Level, apps: readonly string[] | undefined): string {
  return apps === undefined ? right : `${right} ${apps.join()}`;
}

export function parseScope(scope: string): { readonly right: string; readonly apps: readonly string[] | undefined } {
  const [right = "", apps] = scope.split(" ");
  return { right, apps: apps?.split(",") };
}
