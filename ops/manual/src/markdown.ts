/** The Markdown that the reference pages share. */
import { posix } from "node:path";
import type { Tier } from "@patina/contract";

export const code = (text: string): string => `\`${text}\``;

/** A link from a reference page. `target` is a path from the repository's root, and may have an anchor. */
export function linkTo(target: string): string {
  return `[${posix.basename(target).replace(/\.md.*/, "")}](${posix.relative("ops/guide/reference", target)})`;
}

/** Columns are not padded, so that a changed row changes one line. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.map(cellOf).join(" | ")} |`;
  return [head, head.map(() => "---"), ...rows].map(line).join("\n");
}

/** `source` tells an editor where the text comes from. */
export function page(title: string, source: string, blocks: readonly string[]): string {
  const warning = `<!-- Written by \`npm run reference\`. To change this page, edit ${source}. -->`;
  return `${[`# ${title}`, warning, ...blocks.filter((block) => block !== "")].join("\n\n")}\n`;
}

export function agentsOf(tiers: readonly Tier[]): string {
  if (tiers.length > 1) return "all";
  return tiers[0] === "regional" ? "workers" : "routers";
}

/** A bar would end the cell, and a word in angle brackets would vanish as a tag. */
function cellOf(text: string): string {
  return text
    .replaceAll(/\s+/g, " ")
    .replaceAll(/`[^`]*`|</g, (found) => (found === "<" ? "&lt;" : found))
    .replaceAll("|", "\\|");
}
