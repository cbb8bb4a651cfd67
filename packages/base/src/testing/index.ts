/**
 * For the tests of all packages: malformed input for decoders, sizes of searches, a trace, and skipping tests that
 * cannot run on this host.
 */
export { fuzz, FUZZ_TEST, type Parser, searchOf } from "./fuzz.js";
export { mutateBytes, randomBytes, weightMax, weightOf } from "./mutate-bytes.js";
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
} from "./needs.js";
export { newSeeds, sized, thisPartOf } from "./sized.js";
export { generateTrace } from "./trace.js";
