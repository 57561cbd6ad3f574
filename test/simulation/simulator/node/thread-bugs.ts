import { StepGate } from '../../../../src/broker/node/threads/step-gate.ts'
import { type DirectoryFiles, SharedDirectory } from '../../../../src/storage/log/index.ts'
import { replacing } from '../cluster/replacing.ts'
import type { PlantedBug } from '../series.ts'

const allThreads = [0, 1, 2, 3]

export const threadBugs: Readonly<Record<string, PlantedBug>> = {
  'a thread serves requests before it has the newest metadata': {
    property: 'topics stay as they were acknowledged',
    install: () => replacing(StepGate, 'admit', (_admit, [run]) => run()),
  },

  "a thread's checkpoint replaces the lines of the other threads": {
    property: 'a checkpoint has one line for each partition',
    install: () =>
      replacingFiles((own, all) => ({
        saveLines: (file, lines) => onEach(all, (files) => files.saveLines(file, files === own ? lines : [])),
      })),
  },

  'the first checkpoint of a run drops the lines of threads that have saved nothing': {
    property: 'a checkpoint has one line for each partition',
    install: () => {
      const saved = new WeakMap<SharedDirectory, Set<string>>()
      return replacingFiles((own, all, directory) => ({
        saveLines: (file, lines) => {
          const names = saved.get(directory) ?? new Set()
          const writers = names.has(file.name) ? [own] : all
          saved.set(directory, names.add(file.name))
          return onEach(writers, (files) => files.saveLines(file, files === own ? lines : []))
        },
      }))
    },
  },

  'the journal mark is removed while another thread still has a journal': {
    property: 'a directory with a journal is marked',
    install: () =>
      replacingFiles((own, all) => ({
        markJournal: (hasJournal) => onEach(hasJournal ? [own] : all, (files) => files.markJournal(hasJournal)),
      })),
  },

  'the clean marker is written before all threads have closed their logs': {
    property: 'the clean marker is written last',
    install: () =>
      replacingFiles((_own, all) => ({ markClean: (text) => onEach(all, (each) => each.markClean(text)) })),
  },
}

/** Lets each thread act on a shared directory in the name of all threads. */
function replacingFiles(
  changes: (own: DirectoryFiles, all: DirectoryFiles[], directory: SharedDirectory) => Partial<DirectoryFiles>,
): () => void {
  return replacing(SharedDirectory, 'filesOf', (filesOf, [thread], directory) => {
    const all = allThreads.map(filesOf)
    return { ...all[thread], ...changes(all[thread]!, all, directory) }
  })
}

async function onEach(all: DirectoryFiles[], call: (files: DirectoryFiles) => Promise<void>): Promise<void> {
  await Promise.all(all.map(call))
}
