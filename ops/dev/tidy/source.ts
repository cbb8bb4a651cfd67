/** What the rules know about a file. */
import type { ESTree, Visitor } from "@oxlint/plugins";

export interface Source {
  /** Relative to the repository's root, with `/`. */
  readonly path: string;
  /** The workspace: `base` for packages/base, `regional`, `ops/cli`. */
  readonly unit: string;
  readonly isTest: boolean;
}

export interface Checked extends Source {
  readonly text: string;
  readonly report: (node: ESTree.Node, remedy: string) => void;
}

/** Returns nothing for a file to which it does not apply. */
export type Rule = (file: Checked) => Visitor | undefined;

export function sourceAt(path: string): Source {
  const [house = "", name = ""] = path.split("/");
  const unit = house === "packages" ? name : house === "ops" ? `ops/${name}` : house;
  return { path, unit, isTest: path.endsWith(".test.ts") || path.includes("/testing/") };
}

export function stringIn(node: ESTree.Node | null | undefined): string | undefined {
  return node?.type === "Literal" && typeof node.value === "string" ? node.value : undefined;
}
