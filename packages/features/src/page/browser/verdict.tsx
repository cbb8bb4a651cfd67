/** Shows the judge's findings: the effect as the headline, then the causes, each with the next command. */
import { APPS, type Finding, GLOBAL, nextStepOf, SEVERITIES, workerOf } from "@patina/health";
import type { ComponentChildren, JSX } from "preact";
import { FLEET, regionPath, workerPath } from "./navigation.js";
import { Badge, Headline, Panel, Table } from "./parts.js";
import { TONES } from "./tones.js";

const SHOWN_FIRST = 4;

/** Needs at least one finding. `here` is the view's own address, to which no finding links. */
export function Verdict(props: {
  findings: readonly Finding[];
  here?: string;
  children?: ComponentChildren;
}): JSX.Element {
  const { findings, here, children } = props;
  const apps = findings.filter(({ subject }) => subject === APPS);
  const heads = apps.length > 0 ? apps : findings.slice(0, 1);
  const others = findings.slice(heads.length);
  const worst = SEVERITIES.find((severity) => findings.some((it) => it.severity === severity)) ?? "note";
  const linkOf = (finding: Finding): JSX.Element | undefined => {
    const [address, name] = placeOf(finding) ?? [];
    return address === undefined || address === here ? undefined : (
      <a data-row href={address}>
        {name}
      </a>
    );
  };
  return (
    <>
      <Headline tone={TONES[worst]} title={heads[0]?.title ?? ""}>
        {heads.map((it, at) => (
          <span class="line">
            {at > 0 && <b>{it.title}: </b>}
            <Sentences texts={[it.detail, it.subject === APPS ? undefined : nextStepOf(it)]} /> {linkOf(it)}{" "}
            {at === 0 && children}
          </span>
        ))}
      </Headline>
      {others.length > 0 && (
        <Panel title={apps.length > 0 ? "Causes, and what to do" : "Also needs attention"}>
          <Table
            label="Findings"
            head={["Finding", "What to do"]}
            rows={others}
            first={SHOWN_FIRST}
            cells={(it) => [
              <Badge tone={TONES[it.severity]} word={it.title} />,
              <span class="prose">
                <Sentences texts={[it.detail, nextStepOf(it)]} /> {linkOf(it)}
                <small class="line">{it.runbook}</small>
              </span>,
            ]}
          />
        </Panel>
      )}
    </>
  );
}

function placeOf({ name, cluster, subject, count }: Finding): readonly [address: string, words: string] | undefined {
  if (subject === APPS) return [`${FLEET}?health=${name === "down-apps" ? "down" : "hurt"}`, "List them"];
  if (cluster === GLOBAL) return undefined;
  const worker = workerOf(subject);
  // A report that names no agent has only their number as its subject.
  const isOfWorker = subject !== cluster && count === 1 && !worker.includes(" ");
  return isOfWorker ? [workerPath(cluster, worker), `Open ${worker}`] : [regionPath(cluster), `Open ${cluster}`];
}

/** Words between backticks are a command. */
function Sentences({ texts }: { texts: readonly (string | undefined)[] }): JSX.Element {
  const whole = texts.flatMap((text) => (text ? `${text.replace(/\.$/, "")}.` : [])).join(" ");
  return <>{whole.split("`").map((part, at) => (at % 2 === 1 ? <code>{part}</code> : part))}</>;
}
