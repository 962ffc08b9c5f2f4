import test from 'ava';
import { readJsonDocument } from '../../src/config/json-document.ts';

test('readJsonDocument gives specific advice for an empty file, a trailing comma, a comment, a Markdown fence or curly quotes', t => {
  for (const [text, advice] of [
    [' \n', /empty/],
    ['{"a": 1,\n}', /trailing comma/],
    ['// servers\n{}', /comment/],
    ['```json\n{}\n```', /Markdown/],
    ['{“a”: 1}', /double quotes/],
  ] as const) {
    const document = readJsonDocument(text);
    t.regex(document.type === 'notJson' ? document.advice : '', advice);
  }
});
