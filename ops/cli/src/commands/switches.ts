/**
 * `patina switch list|off|on`: makes the routers ignore the rows of a table or origin, or switches off a feature. The command
 * calls each global agent directly, so that it needs neither gossip nor a restart.
 */
import { type Answer, API } from "@patina/contract";
import { type Command, Argument } from "commander";
import { askEach } from "./ask-each.js";
import { print, renderTable } from "../output.js";
import { type CommonOptions, fleetOf, withCommon } from "./options.js";

type Switches = Answer<typeof API.getSwitches>;

const KINDS = { table: "tables", origin: "origins", feature: "features" } as const;
type Kind = keyof typeof KINDS;

export function addSwitch(program: Command): void {
  const command = program.command("switch").description("switch features of the routers off and on");
  withCommon(command.command("list").description("show what each global agent has switched off")).action(list);
  for (const state of ["off", "on"] as const) {
    withCommon(command.command(state).description(`switch something ${state} at every global agent`))
      .addArgument(new Argument("<kind>", "what kind of thing").choices(Object.keys(KINDS)))
      .argument("<name>", "a table, a region or origin, or a feature (hedge, kept, probe, query, watch, dns)")
      .action((kind: Kind, name: string, options: CommonOptions) => turn(state, kind, name, options));
  }
}

/** A router answers once its map is updated, which takes long with a million apps. */
const TURN_TIMEOUT_MS = 120_000;

async function list(options: CommonOptions): Promise<void> {
  show(options, await askEach((await fleetOf(options)).global, (client) => client.call(API.getSwitches)));
}

async function turn(state: "on" | "off", kind: Kind, name: string, options: CommonOptions): Promise<void> {
  const answers = await askEach((await fleetOf(options)).global, async (client) => {
    const now = await client.call(API.getSwitches);
    const others = now[KINDS[kind]].filter((each) => each !== name);
    const body = { ...now, [KINDS[kind]]: state === "off" ? [...others, name] : others };
    return client.call(API.setSwitches, { body, timeoutMs: TURN_TIMEOUT_MS });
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
