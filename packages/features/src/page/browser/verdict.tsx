/**
 * Displays findings, the problems and warnings that `patina status` also reports, at the top of a dashboard view.
 * For example, if a region is unreachable and two apps are down as a result, the apps become the headline, and the
 * region is listed under "Possible causes". `Advice` shows a finding's next step and a link to its runbook.
 *
 * A finding's severity is `problem`, `warning` or, mildest, `note`. Its subject is the apps, a cluster or an agent.
 */
import { APPS, type Finding, GLOBAL, SEVERITIES, workerOf } from "@patina/health";
import type { ComponentChildren, JSX } from "preact";
import { Advice } from "./advice.tsx";
import { FLEET, regionPath, workerPath } from "./navigation.ts";
import { Badge, Headline, Panel, Table } from "./parts.tsx";
import { TONES } from "./tones.ts";

const SHOWN_FIRST = 4;
const APP_FILTERS: Readonly<Record<string, string>> = { "down-apps": "down", "emptied-apps": "emptied" };

/** Requires at least one finding. `here` is the current view's URL, so that no finding links to the view itself. */
export function Verdict(props: {
  findings: readonly Finding[];
  here?: string;
  children?: ComponentChildren;
}): JSX.Element {
  const { findings, here, children } = props;
  const appFindings = findings.filter(({ subject }) => subject === APPS);
  const causes = findings.filter(({ subject }) => subject !== APPS);
  const hasUnhealthyApps = appFindings.some(({ severity }) => severity !== "note");
  const headlineFindings = hasUnhealthyApps ? appFindings : headlineWhileAppsAreHealthy(appFindings, causes);
  const causesBelowHeadline = causes.filter((it) => !headlineFindings.includes(it));
  const worst = SEVERITIES.find((severity) => findings.some((it) => it.severity === severity)) ?? "note";
  const linkOf = (finding: Finding): JSX.Element | undefined => {
    const [address, name] = linkTargetOf(finding) ?? [];
    return address === undefined || address === here ? undefined : (
      <a data-row href={address}>
        {name}
      </a>
    );
  };
  return (
    <>
      <Headline tone={TONES[worst]} title={headlineFindings[0]?.title ?? ""}>
        {headlineFindings.map((it, at) => (
          <span class="line">
            {at > 0 && <b>{it.title}: </b>}
            <Advice of={it}>
              {linkOf(it)} {at === 0 && children}
            </Advice>
          </span>
        ))}
      </Headline>
      {causesBelowHeadline.length > 0 && (
        <Panel title={hasUnhealthyApps ? "Possible causes" : "Also needs attention"}>
          <Table
            label="Findings"
            head={["Issue", "What to do"]}
            rows={causesBelowHeadline}
            first={SHOWN_FIRST}
            cells={(it) => [
              <Badge tone={TONES[it.severity]} word={it.title} />,
              <span class="prose">
                <Advice of={it}>{linkOf(it)}</Advice>
              </span>,
            ]}
          />
        </Panel>
      )}
    </>
  );
}

/**
 * A note about apps, such as one that was scaled to zero, may be no fault at all. The first cause therefore leads the
 * headline, unless it is only a note too.
 */
function headlineWhileAppsAreHealthy(appNotes: Finding[], [firstCause]: readonly Finding[]): Finding[] {
  if (firstCause === undefined) return appNotes;
  if (firstCause.severity === "note" && appNotes.length > 0) return appNotes;
  return [firstCause, ...appNotes];
}

/** Chooses the view with a finding's details: the list of apps, a worker or a region. The global cluster has none. */
function linkTargetOf({
  name,
  cluster,
  subject,
  count,
}: Finding): readonly [address: string, words: string] | undefined {
  if (name === "mostly-failing-apps") return undefined; // The list below the headline begins with these apps.
  if (subject === APPS) return [`${FLEET}?health=${APP_FILTERS[name] ?? "unhealthy"}`, "List the apps"];
  if (cluster === GLOBAL) return undefined;
  const worker = workerOf(subject);
  // If a report names no agent, the subject is a phrase that counts agents. Unlike a name, it contains a space.
  const isCountPhrase = worker.includes(" ");
  const isAboutWholeCluster = subject === cluster;
  const isAboutOneWorker = !isAboutWholeCluster && count === 1 && !isCountPhrase;
  return isAboutOneWorker ? [workerPath(cluster, worker), `Open ${worker}`] : [regionPath(cluster), `Open ${cluster}`];
}
