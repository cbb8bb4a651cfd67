/** `npm run reference`: writes the reference pages of the manual. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { REFERENCE, referencePages } from "./pages.js";

for (const [name, text] of Object.entries(await referencePages())) {
  writeFileSync(join(REFERENCE, name), text);
  process.stdout.write(`${join(REFERENCE, name)}\n`);
}
