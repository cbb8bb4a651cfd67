/**
 * The product changes files only through the durable helpers of `@patina/system`, so that a power cut loses no setting. Each exception
 * names the functions of `node:fs` that its files may import, and says why a power cut does no harm there.
 */
import type { ESTree } from "@oxlint/plugins";
import { type Rule, stringIn } from "./source.ts";

const FILE_SYSTEM = /^(node:)?fs(\/promises)?$/;
/** Without the ending `Sync`. `open` is among them because a flag makes it create a file. */
const REMOVING = ["rm", "rmdir", "unlink", "truncate", "ftruncate"];
const WRITING = ["open", "writeFile", "appendFile", "createWriteStream", "copyFile", "cp", "mkdir", "mkdtemp"];
const CHANGING = [...REMOVING, ...WRITING, "rename", "link", "symlink"];

const HERE = "ops/dev/tidy/durable.ts";
const USE_HELPER = `Use a durable helper of @patina/system, or add an exception with its reason to ${HERE}.`;
const BY_NAME = "Import the functions of node:fs by name, so that this rule can see them.";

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
    paths: ["packages/backup/src/restoring/replaceable.ts"],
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
      "packages/backup/src/restoring/own-files.ts",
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

/** The files and folders that have an exception. */
export const EXCEPTED = EXCEPTIONS.flatMap(({ paths }) => paths);

export const filesChangeDurably: Rule = ({ path, unit, isTest, report }) => {
  if (isTest || (unit.startsWith("ops/") && unit !== "ops/cli")) return undefined;
  const covers = (excepted: string): boolean =>
    excepted.endsWith("/") ? path.startsWith(excepted) : path === excepted;
  const allowed = EXCEPTIONS.flatMap(({ may, paths }) => (paths.some(covers) ? may : []));
  /** The local names of `open`, which changes nothing with the flag `r`. */
  const openers = new Set<string>();
  let isChanging = false;
  const changes = (node: ESTree.Node, name: string): void => {
    isChanging = true;
    if (!allowed.includes(name)) report(node, `${name} syncs nothing. ${USE_HELPER}`);
  };
  return {
    ImportDeclaration({ source, specifiers }) {
      for (const node of FILE_SYSTEM.test(source.value) ? specifiers : []) {
        const name = importedName(node);
        if (name === undefined || name === "promises") report(node, BY_NAME);
        else if (name === "open") openers.add(node.local.name);
        else if (CHANGING.includes(name)) changes(node, name);
      }
    },
    ImportExpression({ source }) {
      if (FILE_SYSTEM.test(stringIn(source) ?? "")) report(source, BY_NAME);
    },
    CallExpression({ callee, arguments: [, flags] }) {
      const isOpen = callee.type === "Identifier" && openers.has(callee.name);
      if (isOpen && flags !== undefined && stringIn(flags) !== "r") changes(callee, "open");
    },
    "Program:exit"(node) {
      if (!isChanging && EXCEPTED.includes(path))
        report(node, `It changes no file, so remove its exception from ${HERE}.`);
    },
  };
};

function importedName(node: ESTree.ImportDeclarationSpecifier): string | undefined {
  if (node.type !== "ImportSpecifier" || node.imported.type !== "Identifier") return undefined;
  return node.imported.name.replace(/Sync$/, "");
}
