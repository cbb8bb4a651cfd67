/**
 * Lists the top-level commands of `patina`, and adds them to the argument parser for `program.ts`. A command's module
 * is imported only when that command runs, so that `patina members`, for example, does not load an S3 client. If the
 * first argument is not a known command, all commands are loaded, because the help and the suggestions need them.
 */
import type { Command } from "commander";

type AddCommand = (program: Command) => void;
type LoadCommand = () => Promise<AddCommand>;

const sql: LoadCommand = async () => (await import("./commands/sql/sql.js")).addSql;
const handoff: LoadCommand = async () => (await import("./commands/handoff.js")).addHandoff;
const region: LoadCommand = async () => (await import("./commands/region/region.js")).addRegion;
const apps: LoadCommand = async () => (await import("./commands/apps/apps.js")).addApps;
const config: LoadCommand = async () => (await import("./commands/config.js")).addConfig;

const LAST_GROUP = "Get help:";

/** The commands, grouped under their help headings in the order in which a newcomer needs them. */
const GROUPS: Readonly<Record<string, Readonly<Record<string, LoadCommand>>>> = {
  "Try Patina:": {
    tour: async () => (await import("./commands/tour.js")).addTour,
    dev: async () => (await import("./commands/dev.js")).addDev,
  },
  "See what runs where:": {
    status: async () => (await import("./commands/status/status.js")).addStatus,
    apps,
    explain: apps,
    history: apps,
    timeline: async () => (await import("./commands/timeline.js")).addTimeline,
    events: async () => (await import("./commands/events.js")).addEvents,
    ui: async () => (await import("./commands/ui.js")).addUi,
    context: async () => (await import("./commands/context.js")).addContext,
  },
  "Read and write rows:": {
    query: sql,
    exec: sql,
    register: async () => (await import("./commands/register.js")).addRegister,
    import: async () => (await import("./commands/import/import.js")).addImport,
    consul: async () => (await import("./commands/consul.js")).addConsul,
    schema: async () => (await import("./commands/schema/schema.js")).addSchema,
    move: async () => (await import("./commands/move.js")).addMove,
    handoff,
    claim: handoff,
  },
  "Install on your hosts:": {
    fleet: async () => (await import("./commands/fleet/fleet.js")).addFleet,
    join: async () => (await import("./commands/join.js")).addJoin,
    config,
    check: config,
    agent: async () => (await import("./commands/agent.js")).addAgent,
  },
  "Operate and restore regions:": {
    workers: async () => (await import("./commands/workers/workers.js")).addWorkers,
    members: async () => (await import("./commands/members.js")).addMembers,
    checkpoint: async () => (await import("./commands/checkpoint/checkpoint.js")).addCheckpoint,
    region,
    global: region,
  },
  "Control access:": {
    token: async () => (await import("./commands/token.js")).addToken,
    callers: async () => (await import("./commands/token.js")).addCallers,
    revoke: async () => (await import("./commands/revoke.js")).addRevoke,
    tls: async () => (await import("./commands/tls.js")).addTls,
  },
  "Find and repair faults:": {
    verify: async () => (await import("./commands/verify.js")).addVerify,
    quarantine: async () => (await import("./commands/quarantine.js")).addQuarantine,
    salvage: async () => (await import("./commands/salvage.js")).addSalvage,
    switch: async () => (await import("./commands/switch.js")).addSwitch,
  },
  [LAST_GROUP]: {
    support: async () => (await import("./commands/support.js")).addSupport,
    completion: async () => (await import("./commands/completion.js")).addCompletion,
  },
};

/** Adds the command named `word` to the program, or all commands if there is no such command. */
export async function addCommands(program: Command, word: string | undefined): Promise<void> {
  const allCommands = Object.entries(GROUPS).flatMap(([group, loads]) =>
    Object.entries(loads).map(([name, load]) => ({ group, name, load })),
  );
  // `completion` needs all commands, because its scripts list them.
  const matchingCommands = allCommands.filter(({ name }) => name === word && name !== "completion");
  // Several commands can share a module. The map is keyed by loader, so each module is added only once.
  const groupOf = new Map(
    (matchingCommands.length > 0 ? matchingCommands : allCommands).map(({ load, group }) => [load, group]),
  );
  const loaded = await Promise.all([...groupOf].map(async ([load, group]) => ({ group, add: await load() })));
  for (const { group, add } of loaded) add(program.commandsGroup(group));
  program.commandsGroup(LAST_GROUP).helpCommand("help [command]", "show a command's flags and examples");
}
