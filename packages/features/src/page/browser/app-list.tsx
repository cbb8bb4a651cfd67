/** Apps and their regions, a page at a time. The router searches, so the list may have a million apps. */
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { FleetOverview } from "../documents.js";
import { number } from "../words.js";
import { usePolled } from "./data.js";
import { appPath } from "./navigation.js";
import { Badge, Panel } from "./parts.js";

interface AppsPage {
  readonly apps: readonly { readonly app: string; readonly regions: readonly { region: string; class: string }[] }[];
  readonly next: string | null;
}

const APPS_PER_PAGE = 24;
const REGIONS_SHOWN = 3;
/** Each request walks the router's whole map, so a larger map is asked less often. */
const EVERY_MS = { small: 3000, large: 30_000 };
const LARGE_APPS = 10_000;

export function AppList({ text, fleet }: { text: string; fleet: FleetOverview }): JSX.Element {
  const [starts, setStarts] = useState<readonly string[]>([]);
  useEffect(() => setStarts([]), [text]);
  const query = new URLSearchParams({ limit: String(APPS_PER_PAGE), after: starts.at(-1) ?? "", contains: text });
  const { data, error } = usePolled<AppsPage>(
    `/v1/apps?${query}`,
    fleet.apps > LARGE_APPS ? EVERY_MS.large : EVERY_MS.small,
  );
  const silent = new Set(fleet.regions.filter(({ failure }) => failure !== null).map(({ region }) => region));
  const pages = (
    <>
      {number(fleet.apps)} in all
      <button disabled={starts.length === 0} onClick={() => setStarts(starts.slice(0, -1))}>
        Previous
      </button>
      <button disabled={!data?.next} onClick={() => setStarts([...starts, data?.next ?? ""])}>
        Next
      </button>
    </>
  );
  return (
    <Panel title="Apps" aside={pages}>
      {!data?.apps.length && <p class="note">{data === undefined ? (error?.text ?? "Loading.") : "No app found."}</p>}
      <ul class="apps">
        {data?.apps.map(({ app, regions }) => (
          <li key={app}>
            <a data-row href={appPath(app)}>
              {app}
            </a>
            {regions.slice(0, REGIONS_SHOWN).map(({ region, class: cls }) => {
              if (silent.has(region)) return <Badge tone="bad" word={`${region} silent`} />;
              return <span class="chip">{cls === "serving" ? region : `${region} standby`}</span>;
            })}
            {regions.length > REGIONS_SHOWN && <span class="chip">+{regions.length - REGIONS_SHOWN}</span>}
          </li>
        ))}
      </ul>
    </Panel>
  );
}
