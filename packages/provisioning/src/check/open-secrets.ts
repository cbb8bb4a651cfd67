/**
 * Part of the check of an agent's setup (`check-agent.ts`). It looks for configuration, environment and key files that
 * contain a secret, and that every user of the host can read. The agent works despite such files, so they are reported
 * as notes rather than problems.
 */
import { readFileSync, realpathSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { localConfigOf } from "@patina/daemon";
import { type Finding, note } from "../finding.js";

const OTHERS_READ = 0o004;
const OTHERS_ENTER = 0o001;
/** A variable that is named like a secret, or a URL with a password. */
const SECRET_VARIABLE = /^[^#;\n]*((SECRET\w*|TOKEN|PASSWORD|_AUTH)[ \t]*=|:\/\/[^\s/:@]*:[^\s/@]+@)/im;
/** Matches the settings `corrosion.token` and `postgres.token`. */
const SECRET_KEY = /^[^#\n]*\btoken["']?[ \t]*=/m;

/** `config` is the path of the configuration, and `keyFile` that of the store's key. */
export function checkSecrets(config: string, keyFile: string | undefined): readonly Finding[] {
  const stem = config.replace(/\.toml$/, "");
  const forSystemd = [`${stem}.env`, `${stem}.register.env`].filter((path) => exposes(path, SECRET_VARIABLE));
  const forAgent = [config, localConfigOf(config)].filter((path) => exposes(path, SECRET_KEY));
  if (keyFile !== undefined && exposes(keyFile, /\S/)) forAgent.push(keyFile);
  return [
    ...forSystemd.map((path) => exposed(path, `Run: chmod 600 ${path}`)),
    ...forAgent.map((path) => exposed(path, `Give the file to the agent's group, and run: chmod 640 ${path}`)),
  ];
}

function exposed(path: string, hint: string): Finding {
  return { ...note("secrets", `${path} contains a secret, and every user of this host can read it`), hint };
}

/** Whether every user of the host can read the file, and its content matches `secret`. */
function exposes(path: string, secret: RegExp): boolean {
  try {
    const file = realpathSync(path);
    const isOpen = (statSync(file).mode & OTHERS_READ) !== 0 && canOthersEnter(dirname(file));
    return isOpen && secret.test(readFileSync(file, "utf8"));
  } catch {
    return false; // The file is missing, or even this user cannot read it.
  }
}

function canOthersEnter(dir: string): boolean {
  return (statSync(dir).mode & OTHERS_ENTER) !== 0 && (dir === dirname(dir) || canOthersEnter(dirname(dir)));
}
