/** Finds apps for callers that ignore case, and the names above apps with dots. Most apps have neither, and take no memory here. */

/** What else a name in lower case stands for. */
export interface Spellings {
  /** Apps with capitals that have this name apart from their case. */
  readonly others?: readonly string[];
  /** An app's name ends with a dot and this name. */
  readonly isAbove?: true;
}

export class AppNames {
  /** By name in lower case. */
  readonly #capitalized = new Map<string, readonly string[]>();
  readonly #appsBelow = new Map<string, Set<string>>();

  set(app: string, isThere: boolean): void {
    const lower = app.toLowerCase();
    for (const name of namesAbove(lower)) {
      const below = this.#appsBelow.get(name) ?? new Set<string>();
      if (isThere) this.#appsBelow.set(name, below.add(app));
      else if (below.delete(app) && below.size === 0) this.#appsBelow.delete(name);
    }
    if (lower === app) return;
    const others = (this.#capitalized.get(lower) ?? []).filter((other) => other !== app);
    if (isThere) this.#capitalized.set(lower, [...others, app].sort());
    else if (others.length > 0) this.#capitalized.set(lower, others);
    else this.#capitalized.delete(lower);
  }

  /** Undefined if the name stands for nothing else. */
  spellingsOf(lower: string): Spellings | undefined {
    const [others, isAbove] = [this.#capitalized.get(lower), this.#appsBelow.has(lower)];
    if (others === undefined && !isAbove) return undefined;
    return { ...(others === undefined ? {} : { others }), ...(isAbove ? { isAbove } : {}) };
  }
}

/** The other names whose spellings depend on this app. */
export function relatedNames(app: string): string[] {
  const lower = app.toLowerCase();
  return lower === app ? namesAbove(lower) : [lower, ...namesAbove(lower)];
}

function namesAbove(lower: string): string[] {
  return lower.includes(".") ? [...lower.matchAll(/\./g)].map(({ index }) => lower.slice(index + 1)) : [];
}

/** The app for a caller that ignores case: the exact name, or else that in lower case, or else the first with capitals. */
export function appNamed(name: string, hasLower: boolean, { others = [] }: Spellings = {}): string {
  if (others.includes(name)) return name;
  return (hasLower ? undefined : others[0]) ?? name.toLowerCase();
}

/** The spellings of two sets of apps. */
export function joinSpellings(a: Spellings | undefined, b: Spellings | undefined): Spellings | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  const others = [...new Set([...(a.others ?? []), ...(b.others ?? [])])].sort();
  return { ...a, ...b, ...(others.length === 0 ? {} : { others }) };
}
