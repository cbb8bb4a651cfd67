/** `npm run reference`: writes the reference pages of the manual. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { recordSummary, withSummary } from "./evidence.ts";
import { REFERENCE, referencePages } from "./pages.ts";

// Every proof run changes the record, so no test requires this page to be current. Its summary is dated instead.
const evidence = withSummary(readFileSync(join(REFERENCE, "evidence.md"), "utf8"), await recordSummary());

for (const [name, text] of Object.entries({ ...(await referencePages()), "evidence.md": evidence })) {
  writeFileSync(join(REFERENCE, name), text);
  process.stdout.write(`${join(REFERENCE, name)}\n`);
}
