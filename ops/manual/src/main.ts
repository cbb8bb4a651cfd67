/** `npm run reference`: writes the reference pages of the manual. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { recordSummary, withSummary } from "./evidence.ts";
import { REFERENCE, referencePages } from "./pages.ts";

// Every proof run changes the record, so this summary is dated, and a test requires only its libraries to be current.
const evidence = withSummary(readFileSync(join(REFERENCE, "evidence.md"), "utf8"), await recordSummary());

for (const [name, text] of Object.entries({ ...(await referencePages()), "evidence.md": evidence })) {
  writeFileSync(join(REFERENCE, name), text);
  process.stdout.write(`${join(REFERENCE, name)}\n`);
}
