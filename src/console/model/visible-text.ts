/** `escaped` stands for characters that are invisible or change the direction of the text. */
export type TextRun = { readonly kind: 'plain' | 'escaped' | 'rightToLeft'; readonly text: string };

/** Joiners and variation selectors are a visible part of an emoji. */
const emojiPart = String.raw`(?<=[\p{Emoji_Modifier}\p{Extended_Pictographic}]\ufe0f?)[\ufe0f\u200d]`;
const hidden = String.raw`[[\p{Cc}\p{Cf}\p{Cs}\p{Z}\p{Default_Ignorable_Code_Point}]--[ \n\t]]`;
const rightToLeft = String.raw`[[\p{scx=Hebrew}\p{scx=Arabic}\p{scx=Syriac}\p{scx=Thaana}\p{scx=Nko}]&&[\p{L}\p{M}]]`;
const runPattern = new RegExp(
  `((?:(?!${emojiPart})${hidden})+)|${rightToLeft}+(?: ${rightToLeft}+)*`,
  'gv',
);

/** Writes each UTF-16 code unit as JSON does. */
const escapeAll = (text: string): string =>
  text.replaceAll(/./gs, unit =>
    unit === '\r' ? '\\r' : `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

/** Splits a text into the runs that must be displayed differently. */
export function splitRuns(text: string): TextRun[] {
  const runs: TextRun[] = [];
  let end = 0;
  for (const { 0: match, 1: hiddenMatch, index } of text.matchAll(runPattern)) {
    if (index > end) runs.push({ kind: 'plain', text: text.slice(end, index) });
    runs.push(
      hiddenMatch === undefined
        ? { kind: 'rightToLeft', text: match }
        : { kind: 'escaped', text: escapeAll(match) },
    );
    end = index + match.length;
  }
  return end < text.length ? [...runs, { kind: 'plain', text: text.slice(end) }] : runs;
}
