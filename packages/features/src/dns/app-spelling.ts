/**
 * Finds the app that a DNS name refers to. DNS ignores case, but app names do not: a query for `web` may mean the app
 * `Web`, and both apps may exist. The query's exact spelling is preferred, then lower case, and then any other.
 *
 * The data comes from the view, the agent's cache of apps. Its snapshot of `web` also lists the other spellings.
 */
import type { AppSnapshot, DetailLevel, View } from "@patina/view";

interface SpeltApp {
  /** The app's name in its real spelling. The app need not exist. */
  readonly app: string;
  readonly snapshot: AppSnapshot;
  readonly lowerCaseSnapshot: AppSnapshot;
  /** Whether a different capitalisation of the name might refer to a different app. */
  readonly dependsOnCase: boolean;
}

/** Subscribes to as much of the app as `need` says. Returns undefined until the view can choose a spelling. */
export function findAppIgnoringCase(view: View, name: string, need: DetailLevel): SpeltApp | undefined {
  const lowerName = name.toLowerCase();
  const lowerCaseSnapshot = view.poll(lowerName, need);
  const app = view.appNamed(name, need);
  if (app === undefined) return undefined;
  const snapshot = app === lowerName ? lowerCaseSnapshot : view.poll(app, need);

  const { names, placement, isPending } = lowerCaseSnapshot;
  const otherSpellings = names?.others?.length ?? 0;
  const existsInLowerCase = placement.regions.length > 0;
  const spellings = otherSpellings + (existsInLowerCase ? 1 : 0);
  const isUnlistedSpelling = spellings === 0 && app !== lowerName;
  // While the snapshot is pending, more spellings may still turn up.
  const dependsOnCase = isPending || spellings > 1 || isUnlistedSpelling;
  return { app, snapshot, lowerCaseSnapshot, dependsOnCase };
}
