/**
 * Responds to OPERATE's questions about keys. They change nothing, and any worker can respond to them for its whole
 * node.
 */
import { z } from 'zod';
import { reasonOf, Status, textFrame } from '../../../protocol/index.js';
import type { Rights } from '../../auth/rights.js';
import { keyResponders } from './keys.js';
import type { InspectionParts, Responder } from './question.js';
import { requestResponders } from './requests.js';
import { usageResponders } from './usage.js';

const Forwarded = z.object({ onBehalf: z.object({ roles: z.int(), visible: z.array(z.string()) }).optional() });

export class Inspector {
  readonly #responders: ReadonlyMap<unknown, Responder>;

  constructor(parts: InspectionParts) {
    this.#responders = new Map(
      Object.entries({ ...usageResponders(parts), ...keyResponders(parts), ...requestResponders(parts) }),
    );
  }

  /** Undefined: the question is of another kind. Never rejects. */
  respond(id: number, content: unknown, rights: Rights | undefined): Promise<Buffer> | undefined {
    const responder = this.#responders.get((content as { kind?: unknown } | null)?.kind);
    return responder && frameOf(id, () => responder(content, rights ?? forwardedRights(content)));
  }
}

/** A forwarder has all rights, and names those of its client. */
function forwardedRights(content: unknown): Rights | undefined {
  const { onBehalf } = Forwarded.parse(content);
  return onBehalf && { ...onBehalf, prefixes: Buffer.alloc(0) };
}

async function frameOf(id: number, respond: () => ReturnType<Responder>): Promise<Buffer> {
  try {
    return textFrame(Status.OK, id, JSON.stringify(await respond()));
  } catch (error) {
    return textFrame(Status.REFUSED, id, error instanceof z.ZodError ? z.prettifyError(error) : reasonOf(error));
  }
}
