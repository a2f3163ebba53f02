# SPDX-License-Identifier: GPL-2.0-or-later
# The boot sector of a virtual machine of 512 bytes. At each tick of its clock (18 a second) it writes a line to its
# console: four letters made when it booted. So who reads knows where it runs, and whether it is the same life.
# The power button switches it off.
.code16
    xor %ax, %ax
    mov %ax, %ds
    mov %ax, %ss
    mov $0x7c00, %sp
    rdtsc
    mov %ax, %bp            # the life's letters
    mov $0x602, %dx         # ACPI: the power button is heard
    mov $0x100, %ax
    out %ax, %dx
    mov $0xfe, %al          # no interrupts but the clock's
    out %al, $0x21
    mov $0xff, %al
    out %al, $0xa1
    sti
tick:
    hlt
    mov $0x3f8, %dx
    mov $4, %cx
    mov %bp, %bx
letter:
    rol $4, %bx
    mov %bl, %al
    and $15, %al
    add $'a', %al
    out %al, %dx
    loop letter
    mov $'\n', %al
    out %al, %dx
    mov $0x600, %dx
    in %dx, %ax
    test $0x100, %ax
    jz tick
    mov $0x2000, %ax        # off
    mov $0x604, %dx
    out %ax, %dx
    jmp tick
.org 510
    .word 0xaa55
