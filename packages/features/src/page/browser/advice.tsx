/**
 * Renders the text of one finding, which is a problem or warning that `patina status` also reports: what happened, its
 * effect on traffic, the next step, and links to the affected apps and the runbook.
 */
import { type Finding, nextStepOf } from "@patina/health";
import type { ComponentChildren, JSX } from "preact";
import { appPath, manualPath } from "./navigation.ts";

/** An agent's message begins in lower case. Only these first words are capitalized, because others may be names. */
const ORDINARY_FIRST_WORD = /^(th(e|is|ese)|an?|its|no|every|machines|traffic) /;

/** `children` are additional links. */
export function Advice({ of: finding, children }: { of: Finding; children: ComponentChildren }): JSX.Element {
  const { detail, impact, runbook, apps = [] } = finding;
  // Isolate the names of apps: "web, shop (in iad)" becomes "web", ", ", "shop", " (" and "in iad)".
  const pieces = detail.split(/(, | \()/);
  const piecesWithLinks = pieces.map((piece, at) => {
    const isFirstMentionOfApp = apps.includes(piece) && pieces.indexOf(piece) === at;
    return isFirstMentionOfApp ? appLink(piece) : piece;
  });
  const unmentionedApps = apps.filter((app) => !pieces.includes(app));
  return (
    <>
      {apps.length === 0 ? <Sentence text={capitalize(detail)} /> : [...piecesWithLinks, "."]}{" "}
      <Sentence text={impact} />
      <span class="line">
        <Sentence text={nextStepOf(finding)} />
      </span>
      <span class="links">
        {unmentionedApps.map((app) => appLink(app, `Open ${app}`))}
        {children}
        <a href={manualPath(runbook)}>Runbook</a>
      </span>
    </>
  );
}

function appLink(app: string, text = app): JSX.Element {
  return (
    <a data-row href={appPath(app)}>
      {text}
    </a>
  );
}

function capitalize(text: string): string {
  return text.replace(ORDINARY_FIRST_WORD, (word) => word.charAt(0).toUpperCase() + word.slice(1));
}

/** Ends the text with a full stop, and renders anything between backticks as code. */
function Sentence({ text }: { text: string | undefined }): JSX.Element {
  const sentence = text ? `${text.replace(/\.$/, "")}.` : "";
  return <>{sentence.split("`").map((part, at) => (at % 2 === 1 ? <code>{part}</code> : part))}</>;
}
