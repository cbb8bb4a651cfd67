/**
 * Implements `patina switch`, which controls the routers' emergency switches. A switch disables a router feature, or
 * makes routers ignore changes to one table or from one origin (writer). The command calls each router directly, so it
 * needs neither working gossip nor a restart.
 */
import { type Answer, API } from "@patina/contract";
import { routersOf } from "@patina/operator";
import { type Command, Argument } from "commander";
import { withAuditLogging } from "../operations/operation.ts";
import { type CommonOptions, loadFleet, loadFleetForReading, withCommon } from "../options/options.ts";
import { note, print, renderTable } from "../output.ts";
import { askEach } from "../steps/ask-each.ts";

type Switches = Answer<typeof API.getSwitches>;

const KINDS = { table: "tables", origin: "origins", feature: "features" } as const;
type State = "off" | "on" | "list";
type Kind = keyof typeof KINDS;

export function addSwitch(program: Command): void {
  const command: Command = withAuditLogging(withCommon(program.command("switch")))
    .addArgument(new Argument("[state]", "the new state, or `list` to show what is off").choices(["off", "on", "list"]))
    .addArgument(new Argument("[kind]", "what to switch").choices(Object.keys(KINDS)))
    .argument("[name]", "the name of the table, region, origin or feature (hedge, kept, probe, query, watch, dns)")
    .action(
      async (state: State | undefined, kind: Kind | undefined, name: string | undefined, options: CommonOptions) => {
        if (state === undefined || state === "list") return list(options);
        if (kind !== undefined && name !== undefined) return setSwitch(state, kind, name, options);
        return command.error(`error: missing required argument '${kind === undefined ? "kind" : "name"}'`);
      },
    );
}

/** A router responds only after updating its in-memory index, which is slow with a million apps. */
const SET_TIMEOUT_MS = 120_000;

async function list(options: CommonOptions): Promise<void> {
  const { global: routers } = await loadFleetForReading(options);
  if (routers.length === 0) note("Only routers have switches, and this fleet has no known routers.");
  show(options, await askEach(routers, (client) => client.call(API.getSwitches)));
}

async function setSwitch(state: "on" | "off", kind: Kind, name: string, options: CommonOptions): Promise<void> {
  const answers = await askEach(routersOf(await loadFleet(options)), async (client) => {
    // Each list holds the names that are switched off, and a request replaces all the lists.
    const current = await client.call(API.getSwitches);
    const others = current[KINDS[kind]].filter((each) => each !== name);
    const body = { ...current, [KINDS[kind]]: state === "off" ? [...others, name] : others };
    return client.call(API.setSwitches, { body, timeoutMs: SET_TIMEOUT_MS });
  });
  show(options, answers);
}

function show(options: CommonOptions, answers: readonly (Switches & { agent: string })[]): void {
  print(options.output, answers, () => {
    const rows = answers.map(({ agent, tables, origins, features }) => {
      return [agent, ...[tables, origins, features].map((names) => names.join(" ") || "-")];
    });
    return renderTable(["agent", "tables off", "origins off", "features off"], rows);
  });
}
