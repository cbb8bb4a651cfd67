/**
 * The dashboard's view of one region, which shows whether all its workers are running and their replicas agree. It has
 * the region's findings and key figures, a searchable grid of workers, a chart of changed rows, and recent events.
 */
import { workerOf } from "@patina/health";
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { ClusterReport, RegionOverview } from "../../overview-documents.js";
import { ago, count, number } from "../format.js";
import { usePolled } from "./data.js";
import { Events } from "./events.js";
import { regionFacts } from "./fleet-view.js";
import { regionPath, workerPath } from "./navigation.js";
import { Badge, Bars, Facts, Headline, Panel, Table, Tiles, Waiting } from "./parts.js";
import { regionFindings, WORKER_STATES } from "./tones.js";
import { Verdict } from "./verdict.js";

const CHART_SECONDS = 120;
const BY_NAME = new Intl.Collator("en", { numeric: true });
const WORST_FIRST = Object.keys(WORKER_STATES);

export function RegionView({ region }: { region: string }): JSX.Element {
  const polled = usePolled<RegionOverview>(`/v1/regions/${encodeURIComponent(region)}/overview`, 1000);
  if (polled.data === undefined) return <Waiting {...polled} />;
  const { report, failure, generation } = polled.data;
  const findings = regionFindings(polled.data);
  // The number of changed rows in each recent second, oldest first.
  const changes = report?.changes ?? [];
  const peakPerSecond = Math.max(0, ...changes);
  return (
    <>
      {findings.length > 0 ? (
        <Verdict findings={findings} here={regionPath(region)}>
          {failure !== null && <a href={`${regionPath(region)}/time`}>See what can be restored</a>}
        </Verdict>
      ) : report === null ? (
        <Headline tone="idle" title={`Checking ${region}`} />
      ) : (
        <Headline tone="good" title={`${region} is healthy`}>
          Every worker is running, and no replica is known to differ.
        </Headline>
      )}
      <div class="panel">
        <Facts kind="figures" facts={[...regionFacts(polled.data), ["Generation", generation]]} />
      </div>
      {report !== null && (
        <Panel title="Workers" aside={`reported by ${report.by} ${ago(report.ageMs)}`}>
          <Workers region={region} tiles={report.tiles ?? []} isOld={failure !== null} />
        </Panel>
      )}
      {failure === null ? (
        <Panel title="Changed rows" aside={report && `the region answers in ${report.tookMs} ms`}>
          <Bars
            label={peakPerSecond === 0 ? `none for ${changes.length} s` : `up to ${number(peakPerSecond)} per second`}
            bars={[...Array<number>(CHART_SECONDS - changes.length).fill(0), ...changes]}
            from="2 min ago"
          />
        </Panel>
      ) : (
        <Panel title="Last error">
          <p class="note">{failure}</p>
        </Panel>
      )}
      <Events title="Events" events={report?.events} command={`patina events --region ${region}`} />
    </>
  );
}

/**
 * `tiles` has each worker's name and state. `isOld` means that the region is unreachable, so the states are outdated.
 */
function Workers(props: { region: string; tiles: NonNullable<ClusterReport["tiles"]>; isOld: boolean }): JSX.Element {
  const { region, tiles, isOld } = props;
  const [text, setText] = useState("");
  // A region may have 5,000 workers, so redraw the tiles only when one of them changes.
  const drawn = useMemo(() => {
    const workers = tiles
      .filter(([name]) => name.toLowerCase().includes(text.toLowerCase()))
      .sort(([a], [b]) => BY_NAME.compare(a, b))
      .map(([name, state]) => {
        const { tone, word } = WORKER_STATES[state];
        return {
          name,
          rank: WORST_FIRST.indexOf(state),
          ...(isOld ? ({ tone: "idle", word: `was ${word}` } as const) : { tone, word }),
        };
      });
    const worstFirst = workers.toSorted((a, b) => a.rank - b.rank);
    const kinds = [...new Map(worstFirst.map(({ word, tone }) => [word, tone]))];
    return {
      legend: kinds.map(([word, tone]) => (
        <Badge tone={tone} word={`${number(workers.filter((it) => it.word === word).length)} ${word}`} />
      )),
      picture: (
        <Tiles
          label={count(workers.length, "worker")}
          tiles={workers.map(({ name, word, tone }) => [`${name}: ${word}`, tone])}
        />
      ),
      table: (
        <Table
          label="Workers"
          head={["Worker", "State"]}
          rows={worstFirst}
          cells={(it) => [
            <a data-row href={workerPath(region, workerOf(it.name))}>
              {it.name}
            </a>,
            <Badge {...it} />,
          ]}
        />
      ),
    };
  }, [tiles.join(), text, isOld]);
  return (
    <>
      <div class="legend">
        {drawn.legend}
        <input
          type="search"
          aria-label="Find a worker"
          placeholder="Find a worker"
          onInput={(event) => setText(event.currentTarget.value)}
        />
      </div>
      {drawn.picture}
      {drawn.table}
    </>
  );
}
