/** The user's home folder. Containers often run under a uid that has none. */
import { homedir } from 'node:os';

/** @throws Error that names `alternative`, the way to do without the folder */
export function homeFolder(alternative: string): string {
  try {
    return homedir();
  } catch (cause) {
    throw new Error(`This user has no home folder; set HOME, or ${alternative}`, { cause });
  }
}
