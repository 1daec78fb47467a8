/** The top of a report. Henge's losses come first, and get the same room and the same type as its wins. */
import { copyCount } from '../../formats/wording.js';
import {
  type Case,
  type Contender,
  type Finding,
  formatFigure,
  formatQuotient,
  type Report,
  RULE,
  standingsOf,
  type Verdict,
} from '../report/index.js';
import { lookOf, named } from './figure.js';
import { html, type Markup } from './markup.js';

/** Each outcome has a sign and words, so that it does not depend on its color. */
export const OUTCOMES: Readonly<Record<Finding['outcome'], string>> = {
  loss: '▼ Henge is behind',
  win: '▲ Henge is ahead',
  tie: '= No difference',
  inconclusive: '? Inconclusive',
  unjudged: 'Not judged',
};

export const anchorOf = ({ cases }: Report, { id }: Case): string =>
  `case-${cases.findIndex((other) => other.id === id)}`;

export function verdictPart(report: Report, verdict: Verdict): Markup {
  const { headline, missed, warnings, losses, wins, ties, inconclusive, unjudged } = verdict;
  const entry = ({ case: shown, text, peer, outcome, advantage }: Finding) => {
    // The sentence of a case with a peer begins with its result.
    const [, result, figures = text] = (peer && /^(.+?): (.*)$/s.exec(text)) ?? [];
    const label = outcome === 'tie' || outcome === 'inconclusive' ? ratioOf(advantage) : result;
    return html`<li><a href="#${anchorOf(report, shown)}">${shown.title}</a><b>${label}</b><p>${figures}</p></li>`;
  };
  const list = (
    outcome: Finding['outcome'],
    findings: readonly Finding[],
  ) => html`<div class="card findings ${outcome}">
    <h3><span>${OUTCOMES[outcome]}</span><span>${findings.length}</span></h3>
    ${findings.length > 0 ? html`<ul>${findings.map(entry)}</ul>` : html`<p>In no case.</p>`}</div>`;
  const isJudged = losses.length + wins.length + ties.length + inconclusive.length > 0;
  const findings = [...losses, ...wins, ...ties, ...inconclusive, ...unjudged];
  const tile = (shown: Case) =>
    tileOf(
      report,
      shown,
      findings.find((finding) => finding.case === shown),
    );
  return html`<section id="verdict">
    <h2>${missed.map((sentence) => html`<b class="sentence loss">${sentence}</b>`)}
    ${headline.split(/(?<=\. )/).map((sentence) => html`<span class="sentence">${sentence}</span>`)}</h2>
    ${report.kind === 'cluster' && html`<p class="lead">${report.contenders.map(copiesOf).join(' ')}</p>`}
    ${warnings.length > 0 && html`<ul class="warnings">${warnings.map((warning) => html`<li>${warning}</li>`)}</ul>`}
    ${
      isJudged && report.kind !== 'cluster'
        ? html`<div class="outcomes">${list('loss', losses)}${list('win', wins)}
          ${ties.length > 0 && list('tie', ties)}${inconclusive.length > 0 && list('inconclusive', inconclusive)}
          ${unjudged.length > 0 && list('unjudged', unjudged)}</div>`
        : html`<div class="tiles">${report.cases.map(tile)}</div>`
    }${isJudged && html`<details><summary>How cases are judged</summary><p class="lead">${RULE}</p></details>`}
    </section>`;
}

const copiesOf = ({ name, copies }: Contender): string =>
  `${name} keeps ${copies > 0 ? copyCount(copies) : 'an unknown number of copies'} of each item.`;

const ratioOf = (advantage: number | undefined) => advantage !== undefined && `${formatQuotient(advantage)} ×`;

function tileOf(report: Report, shown: Case, finding: Finding | undefined): Markup {
  const figures = standingsOf(report, shown).map(
    ({ contender, value }) => html`<span>${formatFigure(value, shown.unit)}
      ${report.contenders.length > 1 && html`<small>${named(lookOf(report, contender.id))}</small>`}</span>`,
  );
  const isDecided = finding?.outcome === 'win' || finding?.outcome === 'loss';
  const result = finding?.peer && html`<b class="${finding.outcome}">${isDecided && 'Henge is '}${finding.result}</b>`;
  return html`<a class="card" href="#${anchorOf(report, shown)}"><small>${shown.title}</small>${figures}${result}</a>`;
}
