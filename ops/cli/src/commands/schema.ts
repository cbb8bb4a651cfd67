/**
 * Defines `patina schema show|apply|drop`, which manage a cluster's tables, and implements `show`. Removing a table or
 * column takes two steps: `apply` hides it but keeps its data, and `drop` then erases the data. Those two commands are
 * in `schema-change.ts`.
 */
import { API } from "@patina/contract";
import { findAgent } from "@patina/operator";
import { type Command, Option } from "commander";
import { withDestructiveOptions } from "../operations/destructive.js";
import { withAuditLogging } from "../operations/operation.js";
import { print, printText, renderTable } from "../output.js";
import { withCluster } from "./cluster-option.js";
import { loadFleetForReading } from "./options.js";
import { apply, drop, plan, type SchemaFlags, targetOf } from "./schema-change.js";
import { fetchSchemaVersions } from "./schema-rollout.js";
import { addSchemaTypes, printTypes } from "./schema-types.js";

export function addSchema(program: Command): void {
  const schema = program.command("schema").description("show and change the tables of a cluster");
  addSchemaTypes(schema);
  withCluster(schema.command("show").description("show the schema, and the version each agent has"))
    .option("--types", "print a region's tables as a TypeScript type instead")
    .addOption(new Option("--sql", "print only the SQL, in the format of a schema file").conflicts("types"))
    .action(show);
  withCluster(
    schema.command("plan", { hidden: true }).description("show what schema files would change").argument("<files...>"),
  )
    .option("--ignore <names>", "tables and table.columns to hide, separated by commas", joined)
    .action(plan);
  withAuditLogging(
    withCluster(schema.command("apply").description("apply schema files to the whole cluster").argument("<files...>")),
  )
    .option("--dry-run", "show what the files would change, and change nothing")
    .option(
      "--ignore <names>",
      "hide these tables and table.columns (comma-separated) on all agents, but keep their data",
      joined,
    )
    .option("--wait <seconds>", "how long to wait until all agents have the schema", "30")
    .action(apply);
  withDestructiveOptions(
    withCluster(
      schema.command("drop").description("delete the data of hidden tables and columns").argument("<names...>"),
    ),
  )
    .option("--wait <seconds>", "how long to wait until all agents have the schema", "30")
    .action(drop);
}

function joined(names: string, before: string | undefined): string {
  return before === undefined ? names : `${before},${names}`;
}

async function show(options: SchemaFlags): Promise<void> {
  const { name, agents } = targetOf(await loadFleetForReading(options), options);
  if (options.types === true) return printTypes(await findAgent(agents, name));
  const document = await (await findAgent(agents, name)).call(API.getSchema);
  if (options.sql === true) return printText(`${document.sql.trim()}\n`);
  const adopted = await fetchSchemaVersions(agents);
  print(options.output, { cluster: name, ...document, agents: adopted }, () => {
    const rows = adopted.map(({ agent, version, hash }) => [agent, version, hash?.slice(0, 16)]);
    return `${renderTable(["agent", "version", "schema"], rows)}\n${document.sql.trim()}\n`;
  });
}
