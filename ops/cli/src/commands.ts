/**
 * Lists the top-level commands of `patina`, and adds them to the argument parser for `program.ts`. A command's module
 * is imported only when that command runs, so that `patina members`, for example, does not load an S3 client. The
 * version and the first help load no command. An unknown word loads them all, because the suggestions need them.
 */
import type { Command } from "commander";

type AddCommand = (program: Command) => void;
type LoadCommand = () => Promise<AddCommand>;

interface Entry {
  /** What follows the name in `patina --help`. A test compares it with the command's definition. */
  readonly usage?: string;
  readonly description: string;
  readonly load: LoadCommand;
}

const sql: LoadCommand = async () => (await import("./commands/sql/sql.ts")).addSql;

/** The program answers these itself, whatever follows them. */
const PROGRAM_FLAGS = ["--version", "-V", "--help", "-h"];
const LAST_GROUP = "Get help:";

/** The commands, grouped under their help headings in the order in which a newcomer needs them. */
const GROUPS: Readonly<Record<string, Readonly<Record<string, Entry>>>> = {
  "Try Patina:": {
    tour: {
      usage: "[options]",
      description: "run a demonstration that starts a fleet, resolves an app, destroys a region and restores it",
      load: async () => (await import("./commands/tour.ts")).addTour,
    },
    dev: {
      usage: "[options]",
      description: "run a fleet of three regions and a global tier on this host",
      load: async () => (await import("./commands/dev.ts")).addDev,
    },
  },
  "See what runs where:": {
    status: {
      usage: "[options]",
      description: "show the state of the whole fleet, and what needs attention",
      load: async () => (await import("./commands/status/status.ts")).addStatus,
    },
    apps: {
      description: "list and resolve apps, and find out why an app gets no traffic",
      load: async () => (await import("./commands/apps/apps.ts")).addApps,
    },
    timeline: {
      usage: "[options]",
      description: "show recent operations, outages and app changes in one list",
      load: async () => (await import("./commands/timeline.ts")).addTimeline,
    },
    events: {
      usage: "[options]",
      description: "show the audit log of who did what, when and why, newest first",
      load: async () => (await import("./commands/events.ts")).addEvents,
    },
    ui: {
      usage: "[options]",
      description: "serve the dashboard on this host, using your credentials",
      load: async () => (await import("./commands/ui.ts")).addUi,
    },
    context: {
      usage: "[options] [name] [url]",
      description: "list, add or select the fleets that your commands work on",
      load: async () => (await import("./commands/context.ts")).addContext,
    },
  },
  "Read and write rows:": {
    query: {
      usage: "[options] [sql]",
      description: "run a SELECT in one region, in an app's regions, or in all regions",
      load: sql,
    },
    exec: {
      usage: "[options] [sql]",
      description: "run an INSERT, UPDATE or DELETE in a region",
      load: sql,
    },
    register: {
      usage: "[options]",
      description: "register and health-check this worker's containers and services, or register Kubernetes pods",
      load: async () => (await import("./commands/register.ts")).addRegister,
    },
    import: {
      usage: "[options] [table] [file]",
      description: "import a CSV, NDJSON or JSON file into a table",
      load: async () => (await import("./commands/import/import.ts")).addImport,
    },
    consul: {
      description: "check a migration from Consul",
      load: async () => (await import("./commands/consul.ts")).addConsul,
    },
    schema: {
      description: "show and change the tables of a cluster",
      load: async () => (await import("./commands/schema/schema.ts")).addSchema,
    },
    move: {
      usage: "[options] [machine]",
      description: "move a machine's row to another worker, in the same region or another one",
      load: async () => (await import("./commands/move.ts")).addMove,
    },
    handoff: {
      usage: "[options] [table] [key...]",
      description: "transfer a row to another worker, or claim it from a worker that is gone",
      load: async () => (await import("./commands/handoff.ts")).addHandoff,
    },
  },
  "Install on your hosts:": {
    fleet: {
      description: "set up and upgrade a fleet, and manage its CAs and join bundles",
      load: async () => (await import("./commands/fleet/fleet.ts")).addFleet,
    },
    join: {
      usage: "[options] <source...>",
      description: "join this host to a fleet with a join bundle or a join token, and start its agent",
      load: async () => (await import("./commands/join.ts")).addJoin,
    },
    config: {
      description: "check an agent's configuration",
      load: async () => (await import("./commands/config.ts")).addConfig,
    },
    agent: {
      usage: "[options]",
      description: "run a worker's or a router's agent in the foreground",
      load: async () => (await import("./commands/agent.ts")).addAgent,
    },
  },
  "Operate and restore regions:": {
    workers: {
      description: "list, drain, resume and remove workers",
      load: async () => (await import("./commands/workers/workers.ts")).addWorkers,
    },
    members: {
      usage: "[options]",
      description: "list the members of a cluster and their states",
      load: async () => (await import("./commands/members.ts")).addMembers,
    },
    checkpoint: {
      description: "create, verify and prune checkpoints (backups)",
      load: async () => (await import("./commands/checkpoint/checkpoint.ts")).addCheckpoint,
    },
    region: {
      description: "undo a bad write; add, drain, restore, roll back, split or retire a region",
      load: async () => (await import("./commands/region/region.ts")).addRegion,
    },
  },
  "Control access:": {
    token: {
      description: "create, list and extend tokens for the HTTP API",
      load: async () => (await import("./commands/token.ts")).addToken,
    },
    callers: {
      usage: "[options]",
      description: "list the clients that would be rejected if api.access were set to enforce",
      load: async () => (await import("./commands/token.ts")).addCallers,
    },
    revoke: {
      description: "permanently revoke a token or a client certificate",
      load: async () => (await import("./commands/revoke.ts")).addRevoke,
    },
    tls: {
      description: "create and inspect certificates and keys by hand",
      load: async () => (await import("./commands/tls.ts")).addTls,
    },
  },
  "Find and repair faults:": {
    verify: {
      usage: "[options]",
      description:
        "check that replicas agree, that the routers reach the regions and index their apps, and that no machine move is unfinished",
      load: async () => (await import("./commands/verify.ts")).addVerify,
    },
    quarantine: {
      description: "list, retry or discard replicated changes that agents could not apply",
      load: async () => (await import("./commands/quarantine.ts")).addQuarantine,
    },
    salvage: {
      description: "recover rows that agents saved before a rollback or restore removed them",
      load: async () => (await import("./commands/salvage.ts")).addSalvage,
    },
    switch: {
      usage: "[options] [state] [kind] [name]",
      description: "switch a router feature or data source off or on; without arguments, show what is off",
      load: async () => (await import("./commands/switch.ts")).addSwitch,
    },
  },
  [LAST_GROUP]: {
    support: {
      usage: "[options]",
      description: "collect the state of all agents in a file for a bug report, without rows or secrets",
      load: async () => (await import("./commands/support.ts")).addSupport,
    },
    completion: {
      usage: "<shell>",
      description: "print a tab-completion script for your shell",
      load: async () => (await import("./commands/completion.ts")).addCompletion,
    },
  },
};

const COMMANDS = Object.entries(GROUPS).flatMap(([group, entries]) =>
  Object.entries(entries).map(([name, entry]) => ({ group, name, ...entry })),
);

/** Returns the word that decides which commands a command line needs. */
export function decidingWord([first = "--help", second = "--help"]: readonly string[]): string {
  return first === "help" ? second : first;
}

/** Adds the commands that `word` needs to the program. */
export async function addCommands(program: Command, word: string | undefined): Promise<void> {
  if (PROGRAM_FLAGS.includes(word ?? "")) addPlaceholders(program);
  else await loadCommands(program, word);
  for (const { name, description } of COMMANDS)
    program.commands.find((it) => it.name() === name)?.description(description);
  program.commandsGroup(LAST_GROUP).helpCommand("help [command]", "show a command's flags and examples");
}

/** Adds just enough of each command for its line in the help. */
function addPlaceholders(program: Command): void {
  program.configureHelp({ subcommandTerm: (command) => `${command.name()} ${command.usage()}`.trim() });
  for (const { group, name, usage = "" } of COMMANDS)
    program.commandsGroup(group).command(name).helpOption(false).usage(usage);
}

async function loadCommands(program: Command, word: string | undefined): Promise<void> {
  // `completion` needs all commands, because its scripts list them.
  const matching = COMMANDS.filter(({ name }) => name === word && name !== "completion");
  // Several commands can share a module. The map is keyed by loader, so each module is added only once.
  const groupOf = new Map((matching.length > 0 ? matching : COMMANDS).map(({ load, group }) => [load, group]));
  const loaded = await Promise.all([...groupOf].map(async ([load, group]) => ({ group, add: await load() })));
  for (const { group, add } of loaded) add(program.commandsGroup(group));
}
