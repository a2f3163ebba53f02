# SPDX-License-Identifier: GPL-2.0-or-later
"""The YAML form of the configuration (docs/reference/yaml.md). No module here touches a file or a cluster.

tree                a form as text, lists and mappings, with line numbers
reading, writing    YAML text to that tree; plain data or a CIB to YAML text. Only these two load ruamel.yaml
vocabulary          every key and the CIB element or attribute that it stands for
fields              the building blocks of the vocabulary; each can read, export and describe itself
attribute_sets, resources, meta_fields, constraints, remote_nodes, alerts
                    the parts of the vocabulary that have short forms
drafts              elements as the file describes them, before they have ids
advice              completes drafts from the agents' metadata
operation_defaults  the timeout that `defaults.operation` gives an operation
clone_notifications gives notify=true to the clones that need it
check_intervals     shortens the advised intervals of a resource that gets a check
member_order        keeps or questions an order that depends on the keys of a mapping
matching, updating  pair drafts with existing elements, and change those as little as possible
checking            ids, references and grammar of the result
preserved           what stays although the file lacks it
partial             what stays if the file is merged entry by entry
merging             form + CIB -> new configuration
absent_nodes        skips the entries of nodes that the cluster does not have
export              CIB -> form
json_schema         the vocabulary for editors
"""
