/**
 * Configures oxlint's own rules on imports and properties. An override replaces a rule's earlier options, so each part of the
 * source gets all of its restrictions at once.
 */
import type { OxlintOverride } from "oxlint";
import { AMBIENT_EXCEPTIONS, ambientImports, ambientProperties, propertyBans } from "./ambient.ts";
import { FEATURE_LISTS, importBans, layerBan, OPENS_STORES, UNITS } from "./layers.ts";
import { sourceAt } from "./source.ts";

/** The rules for vitest find direct calls of `.skip` and `.only`, but not these. */
const DISABLING = [
  "fails",
  "skipIf",
  "runIf",
  ...["test", "it", "describe"].flatMap((name) => [`${name}.only`, `${name}.skip`, `${name}.todo`]),
];

const HOMES = UNITS.map((unit) => (/^(ops\/|regional$|global$)/.test(unit) ? unit : `packages/${unit}`));
/** From the general to the particular. The first two catch a package that no layer has. */
const PARTS = [
  "packages/*/**",
  "ops/*/**",
  ...HOMES.map((home) => `${home}/**`),
  ...AMBIENT_EXCEPTIONS,
  ...FEATURE_LISTS,
  OPENS_STORES,
  ...HOMES.flatMap((home) => [`${home}/**/*.test.ts`, `${home}/**/testing/**`]),
];

export const RESTRICTIONS = PARTS.map((part): OxlintOverride => {
  const source = sourceAt(part);
  const disabling = source.isTest ? propertyBans(DISABLING, "Run the test, or skip it with needs or skipBecause.") : [];
  return {
    files: [part],
    excludeFiles: ["**/*.{js,mjs,cjs}"],
    rules: {
      "no-restricted-imports": [
        "error",
        { patterns: [...importBans(source), ...ambientImports(source), layerBan(source)] },
      ],
      "no-restricted-properties": ["error", ...ambientProperties(source), ...disabling],
    },
  };
});
