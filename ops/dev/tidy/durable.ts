/**
 * The product changes files only through the durable helpers of `@patina/system`, so that a power cut loses no setting. Each exception
 * names the functions of `node:fs` that its files may import, and says why a power cut does no harm there.
 */
import ts from "typescript";
import { findInTree, type Rule, type Source } from "./source.ts";

const FILE_SYSTEM = /^(node:)?fs(\/promises)?$/;
/** Without the ending `Sync`. `open` is among them because a flag makes it create a file. */
const REMOVING = ["rm", "rmdir", "unlink", "truncate", "ftruncate"];
const WRITING = ["open", "writeFile", "appendFile", "createWriteStream", "copyFile", "cp", "mkdir", "mkdtemp"];
const CHANGING = [...REMOVING, ...WRITING, "rename", "link", "symlink"];

interface Exception {
  readonly why: string;
  readonly may: readonly string[];
  /** A path that ends with `/` stands for a folder. */
  readonly paths: readonly string[];
}

const EXCEPTIONS: readonly Exception[] = [
  {
    why: "It only tests whether an empty directory can be created, and removes it again.",
    may: ["mkdtemp", "rmdir"],
    paths: ["packages/backup/src/restoring/next-start.ts"],
  },
  {
    why: "These are the durable helpers.",
    may: CHANGING,
    paths: [
      "packages/system/src/background-file.ts",
      "packages/system/src/durable-write.ts",
      "packages/system/src/files-together.ts",
      "packages/checkpoint/src/restoring/durable-file.ts",
    ],
  },
  {
    why: "They fill a file or directory under a temporary name, and sync it before it gets its real one.",
    may: CHANGING,
    paths: [
      "packages/checkpoint/src/file/",
      "packages/checkpoint/src/restoring/fetch-content.ts",
      "packages/checkpoint/src/restoring/restore.ts",
      "packages/provisioning/src/hosts/enrolled-keys.ts",
      "packages/backup/src/restoring/rebuild-data-dir.ts",
      "packages/restore/src/undo/export.ts",
      "packages/database/src/files/salvage.ts",
    ],
  },
  {
    why: "Their files only describe the running process or save time, so a sync would delay answers for nothing.",
    may: CHANGING,
    paths: [
      "global/src/index/journal.ts",
      "packages/api/src/server/port.ts",
      "packages/data-dir/src/waiting-note.ts",
      "packages/backup/src/restoring/generation-over-marker.ts",
      "packages/system/src/threads/expendable.ts",
    ],
  },
  {
    why: "They write logs and reports for people, which Patina never reads back after a reboot.",
    may: [...WRITING, ...REMOVING],
    paths: [
      "ops/cli/src/commands/support.ts",
      "ops/cli/src/dev/supervisor.ts",
      "packages/daemon/src/membership/wedge-record.ts",
      "packages/importer/src/rejects-file.ts",
    ],
  },
  {
    why: "It makes the copies and links that one check reads, and then deletes them.",
    may: [...WRITING, "symlink"],
    paths: ["packages/provisioning/src/hosts/staging.ts"],
  },
  {
    why: "They make scratch files, which the next run makes again.",
    may: [...WRITING, ...REMOVING],
    paths: [
      "ops/cli/src/commands/tour.ts",
      "packages/data-dir/src/disk-probe.ts",
      "packages/data-dir/src/fallback-copy.ts",
      "packages/restore/src/procedures/restored-data.ts",
      "packages/backup/src/restoring/restore-chains.ts",
      "packages/database/src/files/delta.ts",
    ],
  },
  {
    why: "They remove scratch, outdated or damaged files, which are removed again if a power cut brings them back.",
    may: REMOVING,
    paths: [
      "packages/features/src/history/recorder.ts",
      "packages/queries/src/live/journal-file.ts",
      "packages/backup/src/drill/drill-runner.ts",
      "packages/backup/src/lost-writes/awaited-file.ts",
      "packages/restore/src/procedures/checkpoint-store.ts",
      "packages/backup/src/remove-gently.ts",
      "packages/backup/src/taking/taking.ts",
      "packages/restore/src/undo/past.ts",
      "regional/src/placement/followed-file.ts",
    ],
  },
];

export const filesChangeDurably: Rule = (source) => {
  const isProduct = !source.isTest && (!source.unit.startsWith("ops/") || source.unit === "ops/cli");
  if (!isProduct) return [];
  const allowed = EXCEPTIONS.flatMap(({ may, paths }) => (paths.some((path) => covers(path, source)) ? may : []));
  return findInTree(source, (node) => {
    if (isWholeModule(node)) return "import the functions of node:fs by name, so that this rule can see them";
    const name = changingImport(node, source);
    if (name === undefined || allowed.includes(name)) return undefined;
    return `${name} syncs nothing: use a durable helper of @patina/system, or add an exception with its reason to ops/dev/tidy/durable.ts`;
  });
};

/** The paths among the exceptions whose files change no file any more. */
export function needlessExceptions(sources: readonly Source[]): string[] {
  const changes = (source: Source): boolean => findInTree(source, (node) => changingImport(node, source)).length > 0;
  return EXCEPTIONS.flatMap(({ paths }) => paths).filter(
    (path) => !sources.some((it) => covers(path, it) && changes(it)),
  );
}

function covers(path: string, source: Source): boolean {
  return path.endsWith("/") ? source.path.startsWith(path) : source.path === path;
}

function isFileSystem(module: ts.Node | undefined): boolean {
  return module !== undefined && ts.isStringLiteralLike(module) && FILE_SYSTEM.test(module.text);
}

/** A default import, a namespace, `promises` or a dynamic import. */
function isWholeModule(node: ts.Node): boolean {
  if (ts.isCallExpression(node))
    return node.expression.kind === ts.SyntaxKind.ImportKeyword && isFileSystem(node.arguments[0]);
  if (!ts.isImportClause(node) || !isFileSystem(node.parent.moduleSpecifier)) return false;
  const { name, namedBindings: named } = node;
  if (name !== undefined || named === undefined || ts.isNamespaceImport(named)) return true;
  return named.elements.some((it) => (it.propertyName ?? it.name).text === "promises");
}

function changingImport(node: ts.Node, source: Source): string | undefined {
  if (!ts.isImportSpecifier(node) || !isFileSystem(node.parent.parent.parent.moduleSpecifier)) return undefined;
  const name = (node.propertyName ?? node.name).text.replace(/Sync$/, "");
  return CHANGING.includes(name) && (name !== "open" || opensForWriting(node.name.text, source)) ? name : undefined;
}

function opensForWriting(local: string, source: Source): boolean {
  const writing = findInTree(source, (node) => {
    if (!ts.isCallExpression(node) || node.expression.getText(source.file) !== local) return undefined;
    const flags = node.arguments[1];
    return flags === undefined || (ts.isStringLiteralLike(flags) && flags.text === "r") ? undefined : local;
  });
  return writing.length > 0;
}
