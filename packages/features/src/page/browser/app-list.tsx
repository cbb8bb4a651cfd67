/**
 * The dashboard's list of apps with their health, worst first. It appears on the fleet view and in search results.
 * Searching, filtering and paging all happen on the router, so the list works even for a million apps.
 */
import { causeText, healthyText, whereEmptied } from "@patina/health";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { AppHealthPage, FleetOverview } from "../../overview-documents.ts";
import { number } from "../format.ts";
import { usePolled } from "./data.ts";
import { appPath, go, useAddress } from "./navigation.ts";
import { Badge, Panel } from "./parts.tsx";
import { APP_TONES } from "./tones.ts";

const APPS_PER_PAGE = 24;
const REGIONS_SHOWN = 3;
/** A search scans all of the router's apps, so its results are refreshed less often in a large fleet. */
const EVERY_MS = { usual: 2000, large: 30_000 };
const LARGE_APPS = 10_000;
const FILTERS = { All: null, Unhealthy: "unhealthy", Down: "down" } as const;

type Cursor = Pick<AppHealthPage, "next" | "nextGroup">;

export function AppList({ text, fleet }: { text: string; fleet: FleetOverview }): JSX.Element {
  const address = useAddress();
  const health = address.searchParams.get("health");
  // The cursors of the pages visited so far, so that "Previous" can go back.
  const [cursors, setCursors] = useState<readonly Cursor[]>([]);
  useEffect(() => setCursors([]), [text, health]);
  const cursor = cursors.at(-1);
  const query = new URLSearchParams({ limit: String(APPS_PER_PAGE), after: cursor?.next ?? "", contains: text });
  if (cursor?.nextGroup !== undefined) query.set("group", cursor.nextGroup);
  if (health !== null) query.set("health", health);
  const everyMs = text !== "" && fleet.apps > LARGE_APPS ? EVERY_MS.large : EVERY_MS.usual;
  const { data, error } = usePolled<AppHealthPage>(`/v1/overview/apps?${query}`, everyMs);
  const choose = (value: string | null): void => {
    const next = new URL(address);
    if (value === null) next.searchParams.delete("health");
    else next.searchParams.set("health", value);
    go(next.pathname + next.search);
  };
  const controls = (
    <>
      {number(fleet.apps)} in total
      {Object.entries(FILTERS).map(([name, value]) => (
        <button aria-pressed={value === health} onClick={() => choose(value)}>
          {name}
        </button>
      ))}
      <button disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
        Previous
      </button>
      <button disabled={!data?.next} onClick={() => data && setCursors([...cursors, data])}>
        Next
      </button>
    </>
  );
  return (
    <Panel title="Apps" aside={controls}>
      {!data?.apps.length && <p class="note">{data === undefined ? (error?.text ?? "Loading.") : "No apps found."}</p>}
      <ul class="apps">
        {data?.apps.map((it) => (
          <App key={it.app} of={it} />
        ))}
      </ul>
    </Panel>
  );
}

function App({ of: { app, health, regions, emptied } }: { of: AppHealthPage["apps"][number] }): JSX.Element {
  // A region has a `cause` only if the app is unhealthy there.
  const unhealthyFirst = regions.toSorted((a, b) => Number(a.cause === undefined) - Number(b.cause === undefined));
  const counts = regions.flatMap(({ region, cause, machines }) => {
    if (cause !== undefined || machines === undefined) return [];
    return regions.length === 1 ? healthyText(machines) : `${healthyText(machines)} in ${region}`;
  });
  const showsState = health === "healthy" ? counts.length === 0 && !emptied : health !== "standby";
  return (
    <li>
      <a data-row href={appPath(app)}>
        {app}
      </a>
      {unhealthyFirst.slice(0, REGIONS_SHOWN).map(({ region, class: cls, cause, example }) =>
        cause === undefined ? (
          <span class="chip">{cls === "serving" ? region : `${region} standby`}</span>
        ) : (
          <s class="chip" title={causeText(cause, example)}>
            {region}
          </s>
        ),
      )}
      {regions.length > REGIONS_SHOWN && <span class="chip">+{regions.length - REGIONS_SHOWN}</span>}
      {regions.some(({ local }) => local === true) && <Badge tone="idle" word="local" />}
      {showsState && <Badge tone={APP_TONES[health]} word={health} />}
      {emptied && <Badge tone="warn" word={`no endpoints${whereEmptied(emptied)}`} />}
      {counts.slice(0, REGIONS_SHOWN).map((word) => (
        <Badge tone="warn" word={word} />
      ))}
    </li>
  );
}
