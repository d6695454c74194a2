import type { ComponentChildren } from 'preact'
import { useEffect, useId, useRef, useState } from 'preact/hooks'
import { mayOperate } from '../model/rights.ts'
import { messageOf } from '../requests.ts'
import { useRights } from '../rights.ts'
import { Failure } from './notes.tsx'

interface ConfirmProps {
  /** Text of this button and of the dialog's confirm button. */
  readonly label: string
  /** Heading of the dialog; default: the label as a question. */
  readonly title?: string
  /** Text of the button that closes the dialog. Set it wherever "Cancel" could be taken for an action. */
  readonly dismissal?: string
  /** What will happen, in words. */
  readonly children: ComponentChildren
  readonly isPrimary?: boolean
  /** Whether the action destroys something. Its buttons then have the colour of failures. */
  readonly isDanger?: boolean
  readonly isDisabled?: boolean
  /** Whether the action changes only data. All other actions require an operator. */
  readonly isAboutData?: boolean
  /** The action. If it rejects, the dialog shows the error and stays open. */
  readonly act: () => Promise<unknown>
  readonly onClose?: () => void
}

/** A button whose action changes data or the cluster. It first says what will happen, and asks for confirmation. */
export function ConfirmButton({
  label,
  title = `${label}?`,
  dismissal = 'Cancel',
  children,
  isPrimary = false,
  isDanger = false,
  isDisabled = false,
  isAboutData = false,
  act,
  onClose
}: ConfirmProps) {
  const rights = useRights()
  const isAllowed = isAboutData || mayOperate(rights)
  const clicks = useRef(0)
  const [opened, setOpened] = useState(0)
  // The browser fires a dialog's close event after a short delay. The button may have been clicked again by then.
  const close = (): void => {
    setOpened(present => (present === opened ? 0 : present))
    onClose?.()
  }
  return (
    <>
      <button
        type="button"
        class={isPrimary ? 'primary' : isDanger ? 'failure' : ''}
        disabled={isDisabled || !isAllowed}
        title={isAllowed ? undefined : 'Only operators may do this'}
        onClick={() => setOpened(++clicks.current)}
      >
        {label}
      </button>
      {opened > 0 && (
        <ConfirmDialog key={opened} label={label} title={title} dismissal={dismissal} isDanger={isDanger} act={act} close={close}>
          {children}
        </ConfirmDialog>
      )}
    </>
  )
}

function ConfirmDialog({
  label,
  title,
  dismissal,
  children,
  isDanger,
  act,
  close
}: Pick<ConfirmProps, 'label' | 'title' | 'dismissal' | 'children' | 'isDanger' | 'act'> & { readonly close: () => void }) {
  const dialog = useRef<HTMLDialogElement>(null)
  const heading = useId()
  const [isBusy, setBusy] = useState(false)
  const [failure, setFailure] = useState<string | undefined>()
  const cancel = useRef<HTMLButtonElement>(null)
  useEffect(() => {
    dialog.current?.showModal()
    // A second press of Enter must not confirm what has not been read.
    const field = dialog.current?.querySelector<HTMLElement>('input, select, textarea') ?? cancel.current
    field?.focus()
  }, [])
  // Closing the dialog this way makes the browser return focus to the button.
  const end = (): void => dialog.current?.close()
  const confirm = async (): Promise<void> => {
    setBusy(true)
    setFailure(undefined)
    try {
      await act()
      end()
    } catch (error) {
      setFailure(messageOf(error))
      setBusy(false)
    }
  }
  // A dialog may stand inside a form, so it has none of its own.
  const confirmOnEnter = (event: KeyboardEvent): void => {
    if (event.key !== 'Enter' || event.isComposing || !(event.target instanceof HTMLInputElement)) return
    event.preventDefault()
    if (!isBusy && !event.repeat && event.target.value !== '' && event.target.type === 'text') void confirm()
  }
  return (
    <dialog ref={dialog} aria-labelledby={heading} onClose={close} onKeyDown={confirmOnEnter}>
      <h2 id={heading}>{title}</h2>
      {children}
      <Failure text={failure} />
      <p class="buttons">
        <button type="button" class={isDanger === true ? 'danger' : 'primary'} disabled={isBusy} onClick={() => void confirm()}>
          {isBusy ? 'Please wait …' : label}
        </button>
        <button type="button" ref={cancel} onClick={end}>
          {isBusy ? 'Close' : dismissal}
        </button>
      </p>
    </dialog>
  )
}
