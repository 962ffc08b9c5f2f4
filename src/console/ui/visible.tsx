import { useMemo } from 'preact/hooks';
import { splitRuns, type TextRun } from '../model/visible-text.ts';

function renderRun({ kind, text }: TextRun) {
  if (kind === 'plain') return text;
  // Right-to-left words would otherwise reorder the numbers and punctuation around them.
  return kind === 'escaped' ? <mark title="Invisible characters">{text}</mark> : <bdi>{text}</bdi>;
}

/** Shows text in its stored order, with invisible characters as highlighted escapes. */
export const Visible = ({ text }: { readonly text: string }) =>
  useMemo(() => <bdi dir="ltr">{splitRuns(text).map(renderRun)}</bdi>, [text]);
