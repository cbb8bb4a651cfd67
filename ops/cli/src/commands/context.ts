/**
 * Implements `patina context`, which lists, adds, selects and removes contexts. As in kubectl, a context is a saved
 * name for a fleet, and holds the URL of any one of its agents. Other commands use the selected context when the user
 * specifies no fleet.
 */
import { AppError } from "@patina/base";
import type { Command } from "commander";
import { readContexts, writeContexts } from "../contexts/contexts.ts";
import { outputOption } from "../options/output-option.ts";
import { note, type OutputFormat, print, renderTable } from "../output.ts";

export function addContext(program: Command): void {
  program
    .command("context")
    .argument("[name]", "the name of the fleet to select")
    .argument("[url]", "the API URL of any agent, to add its fleet under that name")
    .option("--remove", "remove the fleet from the list")
    .addOption(outputOption())
    .action((name: string | undefined, url: string | undefined, flags: { remove?: boolean; output: OutputFormat }) => {
      if (flags.remove === true && (name === undefined || url !== undefined))
        throw new AppError("bad-request", "--remove takes one name", { hint: "Write `patina context NAME --remove`." });
      if (name === undefined) list(flags);
      else if (flags.remove === true) remove(name);
      else if (url === undefined) use(name);
      else add(name, url);
    });
}

function add(name: string, url: string): void {
  if (!URL.canParse(url) || !/^https?:/.test(url)) {
    throw new AppError("bad-request", `${url} is not a URL`, { hint: "Write it as https://HOST:8080." });
  }
  const { contexts } = readContexts();
  writeContexts({ current: name, contexts: { ...contexts, [name]: url } });
  note(`commands now work on ${name}: ${url}`);
}

function use(name: string): void {
  const { contexts } = readContexts();
  if (!Object.hasOwn(contexts, name)) throw unknownContextError(name);
  writeContexts({ current: name, contexts });
  note(`commands now work on ${name}: ${contexts[name]}`);
}

function remove(name: string): void {
  const { current, contexts } = readContexts();
  if (!Object.hasOwn(contexts, name)) throw unknownContextError(name);
  const left = Object.fromEntries(Object.entries(contexts).filter(([each]) => each !== name));
  writeContexts({ ...(current === undefined || current === name ? {} : { current }), contexts: left });
}

function list({ output }: { output: OutputFormat }): void {
  const { current, contexts } = readContexts();
  const rows = Object.entries(contexts).map(([name, url]) => ({ name, url, current: name === current }));
  print(output, rows, () =>
    renderTable(
      ["", "name", "url"],
      rows.map((row) => [row.current ? "*" : "", row.name, row.url]),
    ),
  );
}

function unknownContextError(name: string): AppError {
  return new AppError("fleet-unknown", `there is no context ${name}`, { hint: "`patina context` lists the contexts." });
}
