/**
 * For the tests of all packages: malformed input for decoders, sizes of searches, a trace, and skipping tests that
 * cannot run on this host.
 */
export { fuzz, FUZZ_TEST, type Parser, searchOf } from "./fuzz.ts";
export { mutateBytes, randomBytes, weightMax, weightOf } from "./mutate-bytes.ts";
export {
  isInstalled,
  missingPrograms,
  needs,
  needsAll,
  needsLinux,
  needsOtherUsers,
  skipBecause,
  skipEvenInCi,
  type SkipOptions,
} from "./needs.ts";
export { newSeeds, sized, thisPartOf } from "./sized.ts";
export { generateTrace } from "./trace.ts";
