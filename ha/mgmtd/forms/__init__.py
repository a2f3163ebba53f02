# SPDX-License-Identifier: GPL-2.0-or-later
"""The console's forms for resources, devices, constraints, options and alerts. A browser draws them.

model             fields, sections, and the error that names fields
entries           checks the entered values, and assigns each mistake to its field
pair_fields       the fields for parameters and meta attributes
operation_fields  the fields for operations
resource_forms    the forms for a new and an existing resource
resource_changes  plans what was entered in those
constraint_forms  the forms for constraints, and their plans
option_forms      the form for the cluster options, and its plan
alert_forms       the form for a new alert, and its plan
"""
