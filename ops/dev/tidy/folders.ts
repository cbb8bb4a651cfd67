/** What a relative import may reach. */
import { dirname, join } from "node:path/posix";
import type { ESTree, Visitor } from "@oxlint/plugins";
import { type Checked, type Rule, sourceAt, stringIn } from "./source.ts";

/** An example for each `from → to` that this run of the linter has seen. */
const seen = new Map<string, string>();

/** Two folders that import each other can be neither read nor changed alone. Tests, and files directly in `src/`, are free. */
export const foldersImportOneWay: Rule = (file) => {
  const from = folderOf(file.path);
  if (file.isTest || from === undefined) return undefined;
  return onRelativeImport(file, (node, target) => {
    const to = folderOf(target);
    if (to === undefined || to === from) return;
    seen.set(`${from} → ${to}`, `${file.path} imports ${target}`);
    const back = seen.get(`${to} → ${from}`);
    if (back !== undefined) file.report(node, `Move a file, because ${from} and ${to} import each other: ${back}.`);
  });
};

export const packagesAreImportedByName: Rule = (file) =>
  onRelativeImport(file, (node, target) => {
    if (file.unit !== sourceAt(target).unit && file.path.includes("/"))
      file.report(node, "Import another package by its name.");
  });

export const featuresStayApart: Rule = (file) =>
  onRelativeImport(file, (node, target) => {
    if (featureOf(target) === undefined || featureOf(target) === featureOf(file.path)) return;
    file.report(node, "A feature must be removable, so move what both need to a package.");
  });

function onRelativeImport({ path }: Checked, visit: (node: ESTree.Node, target: string) => void): Visitor {
  const check = (node: ESTree.Node): void => {
    const source = "source" in node ? node.source : null;
    const module = stringIn(source);
    if (module?.startsWith(".") === true) visit(node, join(dirname(path), module));
  };
  return {
    ImportDeclaration: check,
    ImportExpression: check,
    ExportNamedDeclaration: check,
    ExportAllDeclaration: check,
  };
}

/** The first folder below `src/` or below a feature; undefined for a file directly in it. */
function folderOf(path: string): string | undefined {
  return /^(packages\/features\/src\/[^/]+|(?!packages\/features).*?\/src)\/[^/]+(?=\/)/.exec(path)?.[0];
}

function featureOf(path: string): string | undefined {
  return /^packages\/features\/src\/([^/]+)\//.exec(path)?.[1];
}
