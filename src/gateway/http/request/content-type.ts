import { z } from 'zod';
import { inHeader, isContentType, typeMaxLength } from '../../../machines/contract/input-rules.ts';

/*
 * The content type of a value. It goes out in a header again: one that no header can carry would
 * make its key unreadable for ever.
 */

const unknownType = 'application/octet-stream';

export const contentType = z
  .string({ error: 'expected a content type, such as "text/plain"' })
  .max(typeMaxLength, { error: `expected a content type of at most ${typeMaxLength} characters` })
  .regex(inHeader, { error: 'expected a content type as it stands in a header' });

/** What a value is served as. Other doors than this one may have stored what no header takes. */
export const servedType = (type: string): string => (isContentType(type) ? type : unknownType);
