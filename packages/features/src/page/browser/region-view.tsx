/**
 * The dashboard's view of one region, which shows whether all its workers are running and their replicas agree. It has
 * the region's findings and key figures, a searchable grid of workers, a chart of changed rows, and recent events.
 */
import type { JSX } from "preact";
import type { RegionOverview } from "../../overview-documents.ts";
import { ago, number } from "../format.ts";
import { usePolled } from "./data.ts";
import { Events } from "./events.tsx";
import { regionPath } from "./navigation.ts";
import { Bars, Facts, Headline, Panel, Waiting } from "./parts.tsx";
import { regionFacts } from "./region-facts.tsx";
import { Workers } from "./region-workers.tsx";
import { regionFindings } from "./tones.ts";
import { Verdict } from "./verdict.tsx";

const CHART_SECONDS = 120;

export function RegionView({ region }: { region: string }): JSX.Element {
  const polled = usePolled<RegionOverview>(`/v1/regions/${encodeURIComponent(region)}/overview`, 1000);
  if (polled.data === undefined) return <Waiting {...polled} />;
  // `report` is the region's last health report, if any has arrived. `failure` is null while the region is reachable.
  const { report, failure, generation } = polled.data;
  // The number of changed rows in each recent second, oldest first.
  const changes = report?.changes ?? [];
  const peakPerSecond = Math.max(0, ...changes);
  return (
    <>
      <RegionHeadline region={region} overview={polled.data} />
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

function RegionHeadline({ region, overview }: { region: string; overview: RegionOverview }): JSX.Element {
  const findings = regionFindings(overview);
  if (findings.length > 0) {
    return (
      <Verdict findings={findings} here={regionPath(region)}>
        {overview.failure !== null && <a href={`${regionPath(region)}/time`}>See what can be restored</a>}
      </Verdict>
    );
  }
  if (overview.report === null) return <Headline tone="idle" title={`Checking ${region}`} />;
  return (
    <Headline tone="good" title={`${region} is healthy`}>
      Every worker is running, and no replica is known to differ.
    </Headline>
  );
}
