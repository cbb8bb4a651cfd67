/** Reads the pages of the manual, for tests that use them as printed. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { CHECKOUT } from "../processes/programs.ts";

/** `place` is a page below `ops/guide`, such as `use/tables`, or one of its `##` sections, such as `integrate/proxies#Caddy`. */
export function manualText(place: string, release = CHECKOUT): string {
  const [page, heading] = place.split("#");
  const text = readFileSync(join(release, "ops/guide", `${page}.md`), "utf8");
  if (heading === undefined) return text;
  const section = text.split(/^## /m).find((each) => each.toLowerCase().startsWith(`${heading.toLowerCase()}\n`));
  return must(section, `the section ${heading} of ${page}`);
}

/** The content of each block in this language, which may be a pattern. */
export function manualBlocks(place: string, language: string, release = CHECKOUT): string[] {
  const blocks = manualText(place, release).matchAll(new RegExp(`^ *\`\`\`${language}\\n([^]*?)^ *\`\`\`$`, "gm"));
  return [...blocks].map(([, block = ""]) => block);
}

export interface ManualCommand {
  readonly command: string;
  /** The output that the page shows for the command, if any. */
  readonly shown: string | undefined;
}

/** The commands of all `sh` blocks. A `text` block that directly follows one is the output of its last command. */
export function manualCommands(place: string): ManualCommand[] {
  const blocks = manualText(place).matchAll(/^ *```sh\n([^]*?)^ *```$(?:\s*```text\n([^]*?)^ *```$)?/gm);
  return [...blocks].flatMap(([, block = "", shown]) => {
    const lines = block.replaceAll("\\\n", "").split("\n");
    const commands = lines.map((line) => line.trim()).filter((line) => line !== "");
    return commands.map((command, at) => ({ command, shown: at === commands.length - 1 ? shown : undefined }));
  });
}
