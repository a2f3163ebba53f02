about: Two nodes fence each other in turn, and both keep both events.
steps: |
  n1$ stonith_admin --reboot n2

  start n2

  n2$ stonith_admin --reboot n1

  start n1

  n1? stonith_admin --history '*' --output-as=xml --verbose | grep -o 'target="[^"]*"' | sort
  n2? stonith_admin --history '*' --output-as=xml --verbose | grep -o 'target="[^"]*"' | sort
