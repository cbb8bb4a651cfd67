/**
 * The entry point of the dashboard, a single-page Preact app that runs in the browser. It draws the header with the
 * search box, polls the fleet's overview every second, and warns if that data gets old. It then renders the view that
 * the URL selects.
 */
import { type JSX, render } from "preact";
import type { FleetOverview } from "../../overview-documents.ts";
import { duration } from "../format.ts";
import { AppList } from "./app-list.tsx";
import { AppView } from "./app-view.tsx";
import { useAgeMs, usePolled } from "./data.ts";
import { FleetView } from "./fleet-view.tsx";
import { FLEET, focusRow, handleShortcutKey, followLink, go, regionPath, TIMELINE, useAddress } from "./navigation.ts";
import { Badge, Facts, Headline, Waiting } from "./parts.tsx";
import { RegionView } from "./region-view.tsx";
import { CheckpointsView } from "./checkpoints-view.tsx";
import { TimelineView } from "./timeline-view.tsx";
import { serverOf } from "./tones.ts";
import { FoundWorkerList, WorkerView } from "./worker-view.tsx";

const OLD_AFTER_MS = 5000;
const SHORTCUTS = [
  ["Find an app or a worker", "/"],
  ["Next row, previous row", "j k"],
  ["Go to the fleet", "g f"],
  ["Go to the timeline", "g t"],
  ["Show these shortcuts", "?"],
] as const;

/**
 * The segments of the URL's path, each "" if absent. The paths are `apps/NAME`, `timeline`, `regions/NAME`,
 * `regions/NAME/time` (the region's backups, called checkpoints) and `regions/NAME/workers/WORKER`.
 */
interface Route {
  readonly kind: string;
  readonly name: string;
  /** The tab within a region: `time` or `workers`. */
  readonly tab: string;
  readonly worker: string;
}

/** `FLEET` is the path of the home page, with which all other paths start. */
function routeOf(pathname: string): Route {
  const [kind = "", name = "", tab = "", worker = ""] = pathname.slice(FLEET.length).split("/").map(decoded);
  return { kind, name, tab, worker };
}

function focusResultOnSubmit(event: Event): void {
  event.preventDefault();
  focusRow(1);
}

function Page(): JSX.Element {
  const { pathname, searchParams } = useAddress();
  const polled = usePolled<FleetOverview>("/v1/overview/fleet", 1000);
  const ageMs = useAgeMs(polled.atMs);
  // A hidden page does not poll, so its data is expected to be old.
  const isOld = ageMs > OLD_AFTER_MS && !document.hidden;
  const route = routeOf(pathname);
  const text = searchParams.get("q") ?? "";
  // Only the first keystroke of a search adds an entry to the browser's history.
  const search = (value: string): void =>
    go(value === "" ? FLEET : `${FLEET}?q=${encodeURIComponent(value)}`, text === "" ? "pushState" : "replaceState");
  return (
    <>
      <header>
        <a class="brand" href={FLEET}>
          <img src="/ui/icon.svg" alt="" />
          Patina
        </a>
        <form role="search" onSubmit={focusResultOnSubmit}>
          <input
            id="search"
            type="search"
            aria-label="Find an app or a worker"
            placeholder="Find an app or a worker"
            autocomplete="off"
            value={text}
            onInput={(event) => search(event.currentTarget.value)}
          />
        </form>
        <a href={TIMELINE}>Timeline</a>
        {polled.data && (isOld ? <Badge tone="bad" word={`${duration(ageMs)} old`} /> : <small>Connected</small>)}
        <button class="shortcuts" onClick={() => document.querySelector("dialog")?.showModal()}>
          Shortcuts
        </button>
      </header>
      <main tabIndex={-1} class={isOld ? "old" : ""}>
        {isOld && (
          <p class="banner" role="alert">
            {polled.error?.status ? polled.error.text : `This ${serverOf(polled.data)} does not answer.`} This page is
            showing the last data that it received, and will keep retrying.
          </p>
        )}
        {route.kind !== "" && <Breadcrumbs {...route} />}
        {polled.data === undefined ? (
          <Waiting {...polled} />
        ) : (
          <View fleet={polled.data} isOld={isOld} route={route} query={searchParams} />
        )}
      </main>
      <dialog aria-label="Keyboard shortcuts">
        <Facts kind="facts" facts={SHORTCUTS.map(([what, keys]) => [what, <code>{keys}</code>])} />
        <form method="dialog">
          <button>Close</button>
        </form>
      </dialog>
    </>
  );
}

function View(props: { fleet: FleetOverview; isOld: boolean; route: Route; query: URLSearchParams }): JSX.Element {
  const { fleet, isOld, route, query } = props;
  const { kind, name, tab, worker } = route;
  const text = query.get("q") ?? "";
  const health = query.get("health");
  const region = fleet.regions.find((it) => it.region === name);
  if (kind === "apps" && name !== "") return <AppView key={name} app={name} fleet={fleet} />;
  if (kind === "regions" && tab === "time") return <CheckpointsView key={name} region={name} overview={region} />;
  if (kind === "regions" && worker !== "" && region !== undefined)
    return <WorkerView key={worker} region={region} worker={worker} />;
  if (kind === "regions") return <RegionView key={name} region={name} />;
  if (kind === "timeline") return <TimelineView since={query.get("since")} />;
  if (kind !== "") return <Headline tone="idle" title="Page not found" />;
  if (text === "" && health === null) return <FleetView fleet={fleet} isOld={isOld} />;
  let filterTitle = "Unhealthy apps";
  if (health === "down") filterTitle = "Apps that are down";
  if (health === "emptied") filterTitle = "Apps that recently lost their last endpoint";
  return (
    <>
      <Headline tone="idle" title={text === "" ? filterTitle : `Search results for “${text}”`} />
      <AppList text={text} fleet={fleet} />
      {text !== "" && <FoundWorkerList text={text} />}
    </>
  );
}

function Breadcrumbs({ kind, name, tab, worker }: Route): JSX.Element {
  return (
    <nav aria-label="Views">
      <span>
        <a href={FLEET}>Fleet</a> / {kind === "timeline" ? "Timeline" : name}
        {worker !== "" && ` / ${worker}`}
      </span>
      {kind === "regions" && (
        <a class="tab" aria-current={tab === "" && "page"} href={regionPath(name)}>
          Workers
        </a>
      )}
      {kind === "regions" && (
        <a class="tab" aria-current={tab === "time" && "page"} href={`${regionPath(name)}/time`}>
          Checkpoints
        </a>
      )}
    </nav>
  );
}

function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment; // Somebody has typed a bare percent sign.
  }
}

addEventListener("click", followLink);
addEventListener("keydown", handleShortcutKey);
render(<Page />, document.body);
