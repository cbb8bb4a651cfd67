/** Gives oxlint the rules that it has no form of. It must run in the repository's root. */
import { relative } from "node:path";
import type { Plugin, Rule as OxlintRule } from "@oxlint/plugins";
import { datesAreGiven } from "./ambient.ts";
import { filesChangeDurably } from "./durable.ts";
import { featuresStayApart, foldersImportOneWay, packagesAreImportedByName } from "./folders.ts";
import { livenessHasOneRule } from "./liveness.ts";
import { localesAreLoadedOnUse } from "./locales.ts";
import { testsBringTheirData, testsNeedTheirPrograms } from "./programs.ts";
import { replicaHasOneState } from "./replica.ts";
import { type Rule, sourceAt } from "./source.ts";
import { waitsArePatient } from "./waits.ts";

const plugin: Plugin = {
  meta: { name: "tidy" },
  rules: {
    "dates-are-given": forOxlint(datesAreGiven),
    "features-stay-apart": forOxlint(featuresStayApart),
    "files-change-durably": forOxlint(filesChangeDurably),
    "folders-import-one-way": forOxlint(foldersImportOneWay),
    "liveness-has-one-rule": forOxlint(livenessHasOneRule),
    "locales-are-loaded-on-use": forOxlint(localesAreLoadedOnUse),
    "packages-are-imported-by-name": forOxlint(packagesAreImportedByName),
    "replica-has-one-state": forOxlint(replicaHasOneState),
    "tests-bring-their-data": forOxlint(testsBringTheirData),
    "tests-need-their-programs": forOxlint(testsNeedTheirPrograms),
    "waits-are-patient": forOxlint(waitsArePatient),
  },
};
export default plugin;

function forOxlint(rule: Rule): OxlintRule {
  return {
    create: (context) =>
      rule({
        ...sourceAt(relative(context.cwd, context.filename)),
        text: context.sourceCode.text,
        report: (node, message) => context.report({ node, message }),
      }) ?? {},
  };
}
