/** Prints results: a line for each case, and the tables as Markdown for the guide. */
import {
  FAR_CALLERS,
  FIRST_STEPS_CASES,
  FURTHER_FAULTS,
  GOAL_SECONDS,
  HOST_FAULTS,
  NEAR,
  OTHER,
  TITLES,
} from "./cases.ts";
import { caseNamed, cellOf, CLIENTS, isExcused, isVictim, regionOf, type Result, type Run } from "./judge.ts";

/** Chooses the hosts whose clients a column shows. */
type Column = (result: Result, host: string) => boolean;

const isFar = (host: string): boolean => regionOf(host) === FAR_CALLERS;
const own: Column = isVictim;
const far: Column = (_, host) => isFar(host);
const others: Column = (result, host) => !isVictim(result, host) && !isFar(host);

const BY_HOST: Readonly<Record<string, Column>> = {
  "the client's own worker": own,
  "another worker": (it, host) => "worker" in it.victims && others(it, host) && regionOf(host) === OTHER,
  "the coordinator": (it, host) =>
    "coordinator" in it.victims && !own(it, host) && (regionOf(host) === NEAR || isFar(host)),
  "a router": (it, host) => "router" in it.victims && !own(it, host),
};

const BY_CALLER: Readonly<Record<string, Column>> = {
  "at the faulty worker": own,
  "at other workers": others,
  "far callers": far,
};

const BY_ROLE: Readonly<Record<string, Column>> = {
  "at the faulty proxy host": (it, host) => "proxy" in it.victims && own(it, host),
  "beside the faulty proxy host": (it, host) => "proxy" in it.victims && !own(it, host),
  "at the faulty app host": (it, host) => "app" in it.victims && own(it, host),
  "beside the faulty app host": (it, host) => "app" in it.victims && !own(it, host),
};

/** The columns of the table in which a case appears. */
function columnsOf({ name }: Result): Readonly<Record<string, Column>> {
  const played = caseNamed(name);
  if (FIRST_STEPS_CASES.includes(played)) return BY_ROLE;
  return played.fault in HOST_FAULTS ? BY_HOST : BY_CALLER;
}

/** Such as `0 / 0 / 7`. Empty if no client is in this column. */
function textOf(result: Result, column: Column): string {
  const tallies = result.tallies.filter(({ host }) => column(result, host));
  if (tallies.length === 0) return "";
  const texts = CLIENTS.map((client) => {
    const ofClient = tallies.filter((it) => it.client === client);
    const cell = cellOf(result, ofClient);
    if (cell !== "never") return String(cell);
    return ofClient.every((it) => isExcused(result, it)) ? "never" : "**never**";
  });
  return texts.join(" / ");
}

/** A finding that an earlier case has left behind is in parentheses. */
function findingsOf({ findings: { before, during } }: Result): string {
  return during.map((kind) => (before.includes(kind) ? `(\`${kind}\`)` : `\`${kind}\``)).join(", ") || "no finding";
}

export function lineOf(result: Result): string {
  const { name, victims, heldMs, tallies, load } = result;
  const cells = Object.entries(columnsOf(result)).flatMap(([title, column]) => {
    const text = textOf(result, column);
    return text === "" ? [] : `${title} ${text}`;
  });
  const requests = tallies.reduce((sum, { sent }) => sum + sent, 0);
  const facts = [...Object.values(victims), `${Math.round(heldMs / 1000)} s`, `${requests} requests`, `load ${load}`];
  const line = `${name} (${facts.join(", ")}): ${[...cells, `status: ${findingsOf(result)}`].join("; ")}`;
  return line.replaceAll(/[*`]/g, "");
}

function tableOf(
  heading: string,
  faults: Readonly<Record<string, string>>,
  columns: Readonly<Record<string, Column>>,
  results: readonly Result[],
): string[] {
  const rows = Object.entries(faults).flatMap(([fault, title]) => {
    const played = results.filter((it) => caseNamed(it.name).fault === fault && columnsOf(it) === columns);
    if (played.length === 0) return [];
    const cells = Object.values(columns).map((column) => played.map((it) => textOf(it, column)).join(""));
    const [main, atOneHost] = [
      played.filter(({ name }) => name === fault),
      played.filter(({ name }) => name !== fault),
    ];
    const said = [
      ...main.map(findingsOf),
      ...atOneHost.map((it) => `${caseNamed(it.name).targets.join()}: ${findingsOf(it)}`),
    ];
    return [[title, ...cells, said.join("; ")]];
  });
  if (rows.length === 0) return [];
  const titles = [heading, ...Object.keys(columns), "`patina status`"];
  return [[titles, titles.map(() => "---"), ...rows].map((row) => `| ${row.join(" | ")} |`).join("\n")];
}

export function markdownOf({ results, cores }: Run): string {
  if (results.length === 0) return "No case was played.\n";
  const loads = results.map(({ load }) => load);
  const mean = (loads.reduce((sum, load) => sum + load, 0) / loads.length).toFixed(1);
  const parts = [
    `Each cell has the seconds until the last request that failed or went to a worse region, as ${CLIENTS.join(" / ")}.\n` +
      `The goal is ${GOAL_SECONDS} s. "Never" means that this went on until the fault ended. Findings in parentheses were there before the fault.`,
    ...tableOf("fault", TITLES, BY_ROLE, results),
    ...tableOf("fault", HOST_FAULTS, BY_HOST, results),
    ...tableOf("further fault", FURTHER_FAULTS, BY_CALLER, results),
    `Measured on ${cores} cores, with a load average of ${mean} (at most ${Math.max(...loads).toFixed(1)}).`,
  ];
  return `${parts.join("\n\n")}\n`;
}
